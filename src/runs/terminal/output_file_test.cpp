#include "runs/terminal/output_file.h"

#include <fstream>
#include <iostream>
#include <sstream>

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::terminal {
namespace output_file_test {

namespace fs = std::filesystem;
using testing::HasSubstr;

std::string content(const fs::path& file) {
  std::ostringstream text;
  text << std::ifstream(file).rdbuf();
  return text.str();
}

template <class Write>
std::string why_not(Write&& write) {
  try {
    write();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::environment);
    return error.what();
  }
  ADD_FAILURE() << "it was written";
  return {};
}

TEST(OutputFile, ThatIsReplacedIsReplacedAsAWholeAndLeavesNoOther) {
  const store::TemporaryFolder folder;
  const fs::path file = folder.path() / "parajoule.prom";
  write_for_all(file, "first\n");
  std::ifstream reader(file);
  write_for_all(file, "second\n");
  std::string line;
  std::getline(reader, line);  // whoever has it open still reads the former one
  EXPECT_EQ(line, "first");
  EXPECT_EQ(content(file), "second\n");
  EXPECT_EQ(std::distance(fs::directory_iterator(folder.path()), {}), 1);
  EXPECT_EQ(fs::status(file).permissions() & fs::perms::mask, fs::perms(0644));
}

TEST(OutputFile, ThatIsNeverEndedLeavesTheFormerOneAndNoOther) {
  const store::TemporaryFolder folder;
  const fs::path file = folder.path() / "out.json";
  for (const char* former : {"", "former\n"}) {
    if (*former) write_file(file, former);
    OutputFile(file).text() << "a part" << std::flush;
    EXPECT_EQ(content(file), former);
    EXPECT_EQ(std::distance(fs::directory_iterator(folder.path()), {}), *former ? 1 : 0);
  }
}

TEST(OutputFile, OfSomebodyWhoIsKilledLeavesNothing) {
  const store::TemporaryFolder folder;
  const pid_t child = fork();
  if (child == 0) {
    OutputFile output(folder.path() / "a");
    output.text() << "half" << std::flush;
    _exit(0);  // as by a signal: nobody tidies up
  }
  waitpid(child, nullptr, 0);
  EXPECT_TRUE(fs::is_empty(folder.path()));
}

TEST(OutputFile, KeepsThePermissionsOfTheFormerOne) {
  const store::TemporaryFolder folder;
  const fs::path file = folder.path() / "out.json";
  write_file(file, "former\n");
  fs::permissions(file, fs::perms(0640));
  write_file(file, "new\n");
  EXPECT_EQ(fs::status(file).permissions() & fs::perms::mask, fs::perms(0640));
}

TEST(OutputFile, IsNeverWrittenOverARecord) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  record.finish(store::State::done);
  const std::string before = content(record.path());
  for (const auto write : {write_file, write_for_all}) try {
      write(record.path(), "text\n");
      ADD_FAILURE();
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::usage);
      EXPECT_THAT(error.what(), HasSubstr("is the record of a run"));
    }
  EXPECT_EQ(content(record.path()), before);
}

TEST(OutputFile, CalledByADashIsStandardOutput) {
  const store::TemporaryFolder folder;
  const fs::path file = folder.path() / "all";
  const int before = dup(STDOUT_FILENO);
  const int to = open(file.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  std::cout << std::flush;
  dup2(to, STDOUT_FILENO);
  std::cout << "1 ";
  write_file("-", "2 ");
  write_for_all("/dev/stdout", "3 ");
  std::cout << "4" << std::flush;
  dup2(before, STDOUT_FILENO);
  EXPECT_EQ(content(file), "1 2 3 4");
  EXPECT_EQ(fs::status(file).permissions() & fs::perms::mask, fs::perms(0600));
  for (const int descriptor : {before, to}) close(descriptor);
}

TEST(OutputFile, IsKnownByAnyOfItsNames) {
  const store::TemporaryFolder folder;
  const fs::path file = folder.path() / "x";
  fs::create_directory(folder.path() / "far");
  for (const char* text : {"", "there\n"}) {
    if (*text) write_file(file, text);
    EXPECT_TRUE(same_output(file, folder.path() / "far" / ".." / "x"));
    EXPECT_FALSE(same_output(file, folder.path() / "y"));
  }
  EXPECT_TRUE(same_output("x", "./x"));
  EXPECT_TRUE(same_output("-", "-"));
  EXPECT_FALSE(same_output("/dev/null", "/dev/null"));
  fs::create_symlink("round", folder.path() / "round");
  EXPECT_EQ(given_open(folder.path() / "round"), std::nullopt);
  EXPECT_EQ(given_open(file), std::nullopt);
  EXPECT_EQ(given_open("-"), 1);
  EXPECT_EQ(given_open("/dev/stderr"), 2);
  EXPECT_EQ(given_open("/dev/fd/63"), 63);
}

TEST(OutputFile, ThatCannotBeWrittenIsNamed) {
  const std::string file = "/no/such/folder/x.prom";
  EXPECT_THAT(why_not([&] { write_for_all(file, "text"); }), HasSubstr(file));
  EXPECT_THAT(why_not([&] { write_file(file, "text"); }), HasSubstr(file));
}

TEST(OutputFile, BehindLinksIsReplacedAndTheLinksStay) {
  const store::TemporaryFolder folder;
  fs::create_directory(folder.path() / "far");
  fs::create_symlink("far/near", folder.path() / "link");
  fs::create_symlink("file", folder.path() / "far" / "near");
  for (const char* text : {"to nothing yet\n", "to a file\n"}) {
    write_for_all(folder.path() / "link", text);
    EXPECT_TRUE(fs::is_symlink(folder.path() / "link"));
    EXPECT_TRUE(fs::is_symlink(folder.path() / "far" / "near"));
    EXPECT_EQ(content(folder.path() / "far" / "file"), text);
  }
  fs::create_symlink("round", folder.path() / "round");
  EXPECT_THAT(why_not([&] { write_for_all(folder.path() / "round", ""); }), HasSubstr("round"));
}

TEST(OutputFile, ThatIsAFifoStaysOneAndIsNotWaitedFor) {
  const store::TemporaryFolder folder;
  const fs::path fifo = folder.path() / "fifo";
  ASSERT_EQ(mkfifo(fifo.c_str(), 0600), 0);
  for (const auto write : {write_file, write_for_all}) {
    EXPECT_THAT(why_not([&] { write(fifo, "text\n"); }), HasSubstr("no program reads from it"));
    EXPECT_THAT(why_not([&] { write(folder.path(), "text\n"); }), HasSubstr("directory"));
    const int reader = open(fifo.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    write(fifo, "text\n");
    char text[16]{};
    EXPECT_EQ(read(reader, text, sizeof text), 5);
    EXPECT_STREQ(text, "text\n");
    close(reader);
    EXPECT_TRUE(fs::is_fifo(fifo));
  }
}

TEST(OutputFile, ThatIsADeviceStaysOne) {
  const int master = posix_openpt(O_RDWR | O_NOCTTY);  // the device that needs no root
  ASSERT_EQ(unlockpt(master), 0);
  const fs::path device = ptsname(master);
  write_for_all(device, "text");
  EXPECT_TRUE(fs::is_character_file(device));
  std::string written(4, ' ');
  EXPECT_EQ(::read(master, written.data(), written.size()), 4);
  EXPECT_EQ(written, "text");
  close(master);
}

}  // namespace output_file_test
}  // namespace parajoule::terminal
