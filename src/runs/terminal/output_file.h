#pragma once

// What a person names to be written: a file, or `-` for standard output.

#include <filesystem>
#include <optional>
#include <ostream>
#include <streambuf>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::terminal {

/// A text on its way. A plain file, or the one that links lead to, is there as a whole once `end`
/// was called, and until then it is what it was before. Anything else, a device or a FIFO, is
/// written to as it is. Whatever goes wrong is an Error{environment} that names the file, out of
/// the stream as well; a FIFO that nobody reads is one, for it would be waited for. A record or a
/// checkpoint is never written over: Error{usage}.
class OutputFile : private std::streambuf {
 public:
  enum class Way : std::uint8_t { anew, appended };

  explicit OutputFile(const std::filesystem::path& file, Way way = Way::anew);
  ~OutputFile() override;
  OutputFile(const OutputFile&) = delete;
  OutputFile& operator=(const OutputFile&) = delete;

  int file() const { return file_; }
  std::ostream& text() { return text_; }
  void end();

 private:
  void open_stream(int stream);
  void open_anew();
  void open_in_place(int flags);
  int_type overflow(int_type sign) override;
  int sync() override;

  std::filesystem::path name_;
  std::filesystem::path target_ = {};  ///< behind all links
  std::string draft_ = {};             ///< beside the target, to be put in its place
  bool nameless_ = false;              ///< the draft gets its name in `end`
  int file_ = -1;
  std::vector<char> buffer_;
  std::ostream text_;
};

constexpr std::string_view standard_output_name = "-";

void write_file(const std::filesystem::path& file, std::string_view text);

/// The same for other users to read, whatever the umask is.
void write_for_all(const std::filesystem::path& file, std::string_view text);

/// The number of the file that we were given open and that is meant by `-`, /dev/stdout or
/// /dev/fd/63.
std::optional<int> given_open(std::filesystem::path file);

/// For the options that name one: what is wrong with the name, or nothing.
std::string wrong_name(const std::string& file);

/// The same for those that name the folder of a page.
std::string wrong_folder(const std::string& folder);

/// Whether what is written to one name takes the place of what is written to the other.
bool same_output(const std::filesystem::path& one, const std::filesystem::path& other);

/// Throws Error{usage} if `output`, which `option` names, is an existing file among `inputs`, by
/// whatever name. Inputs that name no file are passed over.
void refuse_input_as_output(std::string_view option, const std::filesystem::path& output,
                            const std::vector<std::filesystem::path>& inputs);

}  // namespace parajoule::terminal
