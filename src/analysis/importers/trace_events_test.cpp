#include "analysis/importers/trace_events.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/importers/traces.h"
#include "analysis/testing/made_up_trace.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "metering/testing/test_record.h"

namespace parajoule::importers::kineto::trace_events_test {

using testing::HasSubstr;
using testing::SizeIs;
using testing::ThrowsMessage;

Events parsed(std::string_view text, std::size_t block_bytes = 1 << 20) {
  return parse_events(
      [&] {
        const std::string_view block = text.substr(0, block_bytes);
        text.remove_prefix(block.size());
        return block;
      },
      "t.json");
}

std::string operation(std::string_view name, std::string_view begin,
                      std::string_view length = "1") {
  return fmt::format(
      R"({{"ph": "X", "cat": "cpu_op", "name": "{}", "tid": 1, "ts": {}, "dur": {}}})", name, begin,
      length);
}

std::string with_events(const std::vector<std::string>& events) {
  std::string text = R"({"traceEvents": [)";
  for (const std::string& event : events) text += (&event == events.data() ? "" : ",\n") + event;
  return text + "]}";
}

std::string training(int steps) {
  MadeUpTrace trace;
  for (int i = 0; i < steps; ++i) trace.step([&] { trace.compute("aten::mm", "gemm", 5); });
  return trace.text();
}

TEST(TraceEvents, BlocksMayEndAnywhere) {
  for (const std::size_t bytes : {1, 2, 7, 64, 1000}) {
    const Events events = parsed(training(3), bytes);
    EXPECT_THAT(events.steps, SizeIs(3)) << bytes;
    EXPECT_THAT(events.activities.at(0), SizeIs(3)) << bytes;
    EXPECT_EQ(events.gpu_models.at(0), "NVIDIA H100");
    EXPECT_FALSE(events.is_cut_off || events.has_damaged_header || events.damaged_events > 0);
  }
}

TEST(TraceEvents, EveryCutIsNoticedAndDamagesNothing) {
  const std::string text = training(2);
  for (std::size_t size = text.find("\"ph\""); size < text.rfind(']'); ++size) {
    const Events events = parsed(text.substr(0, size));
    ASSERT_TRUE(events.is_cut_off && events.damaged_events == 0 && events.rank == 0) << size;
  }
}

TEST(TraceEvents, MomentsKeepTheirNanoseconds) {
  const Events events = parsed(
      with_events({operation("aten::a", "1764496800000000.123"), operation("aten::b", "1.5e3")}));
  EXPECT_EQ(events.operations.at(0).begin, 1'500'000);
  EXPECT_EQ(events.operations.at(1).begin, 1'764'496'800'000'000'123);
}

TEST(TraceEvents, OnlyOutermostOperatorsCountInAnyOrder) {
  const std::string outer = operation("aten::linear", "10", "5");
  const std::string inner = operation("aten::addmm", "10", "3");
  for (const std::string& text : {with_events({outer, inner}), with_events({inner, outer})}) {
    const Events events = parsed(text);
    ASSERT_THAT(events.operations, SizeIs(1));
    EXPECT_EQ(events.names[events.operations[0].name], "aten::linear");
  }
}

TEST(TraceEvents, DamagedEventsAreCountedAndSkipped) {
  const Events events = parsed(
      with_events({operation("aten::a\tb\xff", "1"), operation("a \"quoted\" name", "3"),
                   operation("aten::c", "-4"), operation("aten::d", "5", std::string(99, '[')),
                   operation("aten::e", "7")}));
  EXPECT_EQ(events.damaged_events, 3);
  ASSERT_THAT(events.operations, SizeIs(2));
  EXPECT_EQ(stored_name(events.names[events.operations[0].name]), "aten::a b\uFFFD");
}

TEST(TraceEvents, IntegersMayHaveAPoint) {
  const Events events = parsed(R"({"distributedInfo": {"rank": 3.0}, "traceEvents": [
    {"ph": "X", "cat": "kernel", "name": "k", "pid": 2.0, "ts": 5.0, "dur": 1.0,
     "args": {"correlation": 120.0}}]})");
  EXPECT_EQ(events.rank, 3);
  EXPECT_EQ(events.activities.at(2).at(0).correlation, 120U);
}

TEST(TraceEvents, ACutAfterTheProfilersOwnSpanLosesNoEvent) {
  const std::string span = R"({"ph": "X", "cat": "Trace", "ts": 0, "dur": 9})";
  const auto cut = [](const std::string& text) { return parsed(text.substr(0, text.size() - 2)); };
  EXPECT_FALSE(cut(with_events({operation("aten::a", "1"), span})).lacks_events);
  EXPECT_TRUE(cut(with_events({span, operation("aten::a", "1")})).lacks_events);
}

TEST(TraceEvents, TheRankMayFollowTheEvents) {
  EXPECT_EQ(parsed(R"({"traceEvents": [], "distributedInfo": {"rank": 3}})").rank, 3);
  EXPECT_TRUE(parsed(R"({"note": unquoted, "traceEvents": []})").has_damaged_header);
}

TEST(TraceEvents, NamesOfOldVersionsAndOfAmdHaveTheirRoles) {
  EXPECT_EQ(role_of(category_of("Kernel"), "ncclKernel_AllReduce_RING_LL"), Role::communication);
  EXPECT_EQ(role_of(category_of("kernel"), "void rccl_main_kernel<1>()"), Role::communication);
  EXPECT_EQ(role_of(category_of("kernel"), "at::native::reduce_kernel<512>"), Role::computing);
  EXPECT_EQ(role_of(category_of("Operator"), "CudnnConvolutionBackward"), Role::backward);
  EXPECT_EQ(role_of(category_of("Runtime"), "hipExtModuleLaunchKernel"), Role::launch);
  EXPECT_EQ(role_of(Category::call, "hipMemcpyWithStream"), Role::copy_call);
  EXPECT_EQ(category_of("gpu_user_annotation"), Category::other);
  EXPECT_EQ(kind_of("Cijk_Alik_Bljk_BBS"), "matrix products");
}

TEST(TraceEvents, AnEndlessEventIsRefused) {
  const std::string block(4 << 20, 'x');
  bool has_begun = false;
  const auto next_block = [&] {
    return std::exchange(has_begun, true) ? std::string_view(block) : R"({"traceEvents": [{"a": ")";
  };
  EXPECT_THAT([&] { parse_events(next_block, "t.json"); },
              ThrowsMessage<base::Error>(HasSubstr("of over 16 MiB, which is the limit")));
}

TEST(TraceFiles, AFilePastTheLimitIsRefusedBeforeItIsRead) {
  const store::TemporaryFolder folder;
  const std::vector files = {write_trace(folder.path() / "t.json", training(1))};
  std::filesystem::resize_file(files[0], (std::uintmax_t(64) << 30) + 1);
  EXPECT_THAT([&] { size_of_traces(files); }, ThrowsMessage<base::Error>(HasSubstr("64 GiB")));
  EXPECT_THAT([&] { size_of_traces(std::vector(4097, files[0])); },
              ThrowsMessage<base::Error>(HasSubstr("over 4096 traces")));
}

TEST(TraceFiles, ProgressReachesTheSizeOfPackedAndPlainFiles) {
  const store::TemporaryFolder folder;
  write_trace(folder.path() / "a.json", training(2));
  write_trace(folder.path() / "below/b.pt.trace.json.gz", training(2));
  write_trace(folder.path() / "config.json", R"({"model_type": "llama"})");
  const std::vector<std::filesystem::path> files = traces_in(folder.path());
  ASSERT_THAT(files, SizeIs(2));
  std::int64_t done = 0;
  EXPECT_THAT(read_traces(files, [&](std::int64_t bytes) { done = bytes; }), SizeIs(2));
  EXPECT_EQ(done, size_of_traces(files));
}

TEST(TraceFiles, APyTorchWithoutKinetoWritesABareArray) {
  const store::TemporaryFolder folder;
  write_trace(folder.path() / "t.json", R"([
    {"name": "ProfilerStep#2", "ph": "X", "ts": 5, "dur": 900, "tid": 1, "pid": "CPU functions"},
    {"name": "aten::mm", "ph": "X", "ts": 9, "dur": 800, "tid": 1, "pid": "CPU functions"}])");
  const OldRun run = read_traces(traces_in(folder.path())).at(0).file.runs.at(0);
  EXPECT_EQ(setting_of(run, "trace.computing_seconds"), "0.0008");
  EXPECT_THAT(run.notes, SizeIs(0));
}

TEST(TraceFiles, DamagedFilesAndLogsAreNamedAndTheRestIsRead) {
  const store::TemporaryFolder folder;
  write_trace(folder.path() / "a.json", training(2));
  write_trace(folder.path() / "b.json", "");
  write_trace(folder.path() / "c.json", training(2).substr(0, 12));
  write_trace(folder.path() / "d.json", "\xff\xfe{");
  write_trace(folder.path() / "e.json", "version https://git-lfs.github.com/spec/v1\n");
  write_trace(folder.path() / "power.csv", "timestamp, index, power.draw [W]\n");
  write_trace(folder.path() / "notes.txt", "a first try");
  std::vector<std::string> left_out;
  const auto note = [&](const std::string& problem) { left_out.push_back(problem); };
  EXPECT_THAT(read_traces(traces_in(folder.path()), {}, note), SizeIs(1));
  EXPECT_THAT(left_out,
              testing::ElementsAre(HasSubstr("b.json' is empty"), HasSubstr("c.json' is cut off"),
                                   HasSubstr("d.json' is UTF-16"),
                                   HasSubstr("e.json' is a pointer of Git LFS")));
  EXPECT_THAT(logs_in(folder.path()), testing::ElementsAre(folder.path() / "power.csv"));
}

TEST(TraceFiles, ZstdIsUnpacked) {
  const store::TemporaryFolder folder;
  const std::string text = training(3);
  // This frame has one raw block, as in RFC 8878.
  std::string frame("\x28\xb5\x2f\xfd\x00\x50", 6);
  for (const int shift : {0, 8, 16}) frame += char((text.size() << 3 | 1) >> shift);
  write_trace(folder.path() / "t.json.zst", frame + text);
  EXPECT_THAT(read_traces(traces_in(folder.path())).at(0).file.runs.at(0).steps, SizeIs(3));
}

TEST(TraceFiles, DamagedPackingIsRefused) {
  const store::TemporaryFolder folder;
  const std::vector files = {write_trace(folder.path() / "t.json.gz", training(3))};
  std::string bytes = base::plain_text(files[0], 1 << 20);
  bytes[bytes.size() - 6] ^= 1;  // in the checksum
  base::write_text(files[0], bytes);
  EXPECT_THAT([&] { read_traces(files); }, ThrowsMessage<base::Error>(HasSubstr("cannot unpack")));
}

}  // namespace parajoule::importers::kineto::trace_events_test
