#pragma once

// Passwords and access tokens on command lines, which must be neither stored nor shown.

#include <string>
#include <string_view>

namespace parajoule::base {

/// A command line, or a text that may quote one, with `REDACTED` in place of each secret:
///  - the value of an option, assignment, JSON member or HTTP header whose name says that it is
///    secret: `--hub_token X`, `--api-key=X`, `HF_TOKEN=X`, `"password": "X"`;
///  - the password of a URL;
///  - a token of a well-known form, such as `hf_...`, wherever it stands.
/// Scripts within a word, as behind `sh -c`, are searched too. A line from `shell_command` keeps
/// its number of words. A second call changes nothing, and the time is linear in the length.
std::string without_secrets(std::string_view command_or_text);

}  // namespace parajoule::base
