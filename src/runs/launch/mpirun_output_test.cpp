#include "runs/launch/mpirun_output.h"

#include <filesystem>

#include <gtest/gtest.h>

#include "metering/testing/test_record.h"

namespace parajoule::launch::mpirun_output_test {

struct Printed {
  Result result;
  std::string errors;
};

/// The shell runs `script` under the name of mpirun.
Printed run_as_mpirun(const std::string& script) {
  const store::TemporaryFolder folder;
  const std::filesystem::path mpirun = folder.path() / "mpirun";
  std::filesystem::create_symlink("/bin/sh", mpirun);
  testing::internal::CaptureStderr();
  Result result = run_starter({.words = {mpirun.string(), "-c", script}});
  return {std::move(result), testing::internal::GetCapturedStderr()};
}

TEST(MpirunOutput, TheReportOfARanksStatusIsDropped) {
  const Printed printed = run_as_mpirun(
      "echo result; printf '%s\\n' 'parajoule: the cause' ---------- "
      "'prterun detected that one or more processes exited with non-zero status,' "
      "'   Exit code:    6' ---------- after >&2; exit 6");
  EXPECT_EQ(printed.result.exit.code, 6);
  EXPECT_EQ(printed.result.output, "result\n");
  EXPECT_EQ(printed.errors, "parajoule: the cause\nafter\n");
}

TEST(MpirunOutput, OtherMessagesStayWhole) {
  EXPECT_EQ(run_as_mpirun("printf '%s\\n' ---------- 'no hostfile' ---------- >&2").errors,
            "----------\nno hostfile\n----------\n");
  EXPECT_EQ(run_as_mpirun("printf 'cut off' >&2").errors, "cut off\n");
}

TEST(MpirunOutput, BothStreamsMayExceedTheirPipes) {
  const Printed printed = run_as_mpirun("seq 100000 >&2; seq 100000");
  EXPECT_EQ(printed.result.output.size(), 588895U);
  EXPECT_EQ(printed.errors.size(), 588895U);
}

}  // namespace parajoule::launch::mpirun_output_test
