#pragma once

// For tests: stands in for the HDF5 library and serves a tree out of a text. Each line is an item
// below the last one that is less indented:
//
//   NAME ATTRIBUTE=TEXT ATTRIBUTE=#NUMBER : NUMBER NUMBER ...
//
// With a colon it is a row, else a group. An attribute `told` is kept for the stub: how many links
// or numbers it says there are, whatever there is. An item `crash` brings the library down.

extern "C" {
/// What the next H5Fopen opens, whatever its name; without it, that reads the file.
void hdf5_stub_serve(const char* text, unsigned long size);
}
