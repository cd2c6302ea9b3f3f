#include "parallel/comm/rendezvous/secret.h"

#include <filesystem>
#include <fstream>
#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::comm {
namespace secret_test {

namespace fs = std::filesystem;
using testing::HasSubstr;

class Secrets : public testing::Test {
 protected:
  Secrets() { fs::create_directories(home_); }
  ~Secrets() override { fs::remove_all(home_); }

  /// The secret, or why there is none.
  std::string found() const {
    try {
      return secret_in([this](std::string_view name) -> std::optional<std::string> {
               const auto variable = variables_.find(std::string(name));
               if (variable == variables_.end()) return {};
               return variable->second;
             })
          .text;
    } catch (const base::Error& error) {
      return error.what();
    }
  }

  fs::path home_ = fs::temp_directory_path() / ("parajoule-secret-" + std::to_string(getpid()));
  std::map<std::string, std::string> variables_ = {{"HOME", home_}};
};

TEST_F(Secrets, OneIsMadeOnceForItsOwnerAlone) {
  const std::string first = found();
  EXPECT_THAT(first, testing::MatchesRegex("[0-9a-f]{64}"));
  EXPECT_EQ(found(), first);
  const fs::path file = home_ / ".config/parajoule/secret";
  EXPECT_EQ(fs::status(file).permissions(), fs::perms::owner_read | fs::perms::owner_write);
  fs::remove(file);
  EXPECT_NE(found(), first);
}

TEST_F(Secrets, AFileMustBePrivateAndTheVariableComesFirst) {
  const fs::path file = home_ / "given";
  variables_["PARAJOULE_SECRET_FILE"] = file;
  EXPECT_THAT(found(), HasSubstr("cannot be read: No such file"));
  std::ofstream(file) << "sixteen letters!\n";
  ::chmod(file.c_str(), 0640);
  EXPECT_THAT(found(), HasSubstr("(mode 0640); run chmod 600"));
  ::chmod(file.c_str(), 0600);
  EXPECT_EQ(found(), "sixteen letters!");
  variables_["PARAJOULE_SECRET"] = "fifteen letters";
  EXPECT_THAT(found(), HasSubstr("PARAJOULE_SECRET has 15 characters, but needs 16"));
}

}  // namespace secret_test
}  // namespace parajoule::comm
