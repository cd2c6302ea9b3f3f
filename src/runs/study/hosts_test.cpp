#include "runs/study/hosts.h"

#include <filesystem>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "base/error.h"
#include "base/plain_file.h"

namespace parajoule::study::hosts_test {

using testing::ElementsAre;
using testing::HasSubstr;

std::string refusal(const std::string& argument) {
  try {
    given_hosts({argument});
  } catch (const base::Error& error) {
    return error.what();
  }
  return "";
}

TEST(Hosts, AreListedAsForSlurmAndMpirun) {
  EXPECT_THAT(given_hosts({"a, login-1", "::1", "b"}).names,
              ElementsAre("a", "login-1", "::1", "b"));
  EXPECT_THAT(given_hosts({"n[09-10,12],c"}).names, ElementsAre("n09", "n10", "n12", "c"));
  EXPECT_THAT(given_hosts({"r[3,5]-n[9-10]"}).names,
              ElementsAre("r3-n9", "r3-n10", "r5-n9", "r5-n10"));
  EXPECT_FALSE(given_hosts({"a,b"}).slots);
  for (const char* list : {"a:4,b:4", "a,b,a"}) {
    EXPECT_THAT(given_hosts({list}).names, ElementsAre("a", "b"));
    EXPECT_TRUE(given_hosts({list}).slots);
  }
}

TEST(Hosts, AreNeverDroppedFromAWrongList) {
  for (const std::string name : {"n[3-1]", "n[1-2", "n[]", "n[1,x]", "n[1-2-3]", "b:x"})
    EXPECT_THAT(refusal("a," + name), HasSubstr("'" + name + "' is not a host name"));
  EXPECT_THAT(refusal("n[1-999999999]"), HasSubstr("at most 4095 hosts"));
  EXPECT_THAT(refusal("n[1-4000]" + std::string(256, 'x')), HasSubstr("'n[1-4000]xx"));
  EXPECT_THAT(refusal(std::string(256, 'x')), HasSubstr("is not a host name"));
  EXPECT_THAT(refusal("missing.txt"), HasSubstr("No such file"));
}

TEST(Hosts, AreReadFromAHostFile) {
  const std::string file = testing::TempDir() + "hosts-" + std::to_string(getpid());
  for (const char* text : {"n1\nn2", "n[1-2]\n", "n1\nn1\nn2\n", "\xEF\xBB\xBFn1\r\n\r\nn2\r\n",
                           "# x=1\nn1 slots=4 max_slots=8\n n2\tslots = 2\n",
                           "n1:2 # first\nn2:2 binding=user:0,1\n"}) {
    base::write_text(file, text);
    EXPECT_THAT(given_hosts({file}).names, ElementsAre("n1", "n2")) << text;
  }
  base::write_text(file, "n1\nn2 n3 slots=2\n");
  EXPECT_THAT(refusal(file), HasSubstr(":2: 'n2 n3' is not a host name"));
  base::write_text(file, "# n1\n");
  EXPECT_THAT(refusal(file), HasSubstr("names no host"));
  std::filesystem::remove(file);
}

}  // namespace parajoule::study::hosts_test
