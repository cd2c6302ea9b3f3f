#pragma once

// Letters of ASCII, whatever the locale is.

namespace parajoule::tables {

inline bool is_digit(char c) { return c >= '0' && c <= '9'; }
inline char small_letter(char c) { return c >= 'A' && c <= 'Z' ? char(c | 0x20) : c; }
inline bool is_letter(char c) { return small_letter(c) >= 'a' && small_letter(c) <= 'z'; }

}  // namespace parajoule::tables
