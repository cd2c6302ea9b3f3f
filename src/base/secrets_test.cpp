#include "base/secrets.h"

#include <random>
#include <vector>

#include <gtest/gtest.h>

#include "base/shell.h"

namespace parajoule::base {
namespace secrets_test {

using Words = std::vector<std::string>;

const std::string made_up = "MadeUp0MadeUp0MadeUp0MadeUp0MadeUp0";

std::string filled(std::string pattern, const std::string& value) {
  for (std::size_t at = 0; (at = pattern.find('%', at)) != pattern.npos; at += value.size())
    pattern.replace(at, 1, value);
  return pattern;
}

/// Each `%` of `pattern` stands for `secret`. The pattern is tried alone and as a shell's script.
void expect_masked(const std::string& pattern, const std::string& secret = "MadeUp") {
  const std::string text = filled(pattern, secret), masked = filled(pattern, "REDACTED");
  EXPECT_EQ(without_secrets(text), masked);
  EXPECT_EQ(without_secrets(shell_command({"sh", "-c", text})),
            shell_command({"sh", "-c", masked}));
  EXPECT_EQ(without_secrets(masked), masked);
}

TEST(WithoutSecrets, MasksOptionsAndAssignments) {
  for (const char* pattern :
       {"python train.py --hub_token % --max_tokens 4711", "a --api-key=% b", "a -password % b",
        "env HF_TOKEN=% PGPASSWORD=% python a.py", "a wandb.api_key=% +db.pass=% lr=3",
        "a --apiKey % --client-secret % --token2 %", "AWS_SECRET_ACCESS_KEY=% a",
        "srun --export=ALL,HF_TOKEN=%,A=1 a", "docker run --env=DB_PASS=% image",
        "a --use_auth_token --token %", "curl -u me:% --user=me:% host", "a --trigger_token %"})
    expect_masked(pattern);
}

TEST(WithoutSecrets, MasksWithinScriptsAndMessages) {
  for (const char* pattern :
       {"curl -u me:% host | tee log", "export HF_TOKEN=%; a --token  % && b",
        "a --token \\\n  % | tee log",
        R"(curl -H "Authorization: Bearer %" -H 'X-Api-Key: %' host)", "can't run `a --token %`",
        "wget 'https://host/a?token=%&page=2'", R"(ssh host "a --token %")"})
    expect_masked(pattern);
  for (const char* pattern :
       {R"(a --password "%" b)", "PASSWORD='%' a; b", R"(login(token = "%", add=True))",
        R"({"api_key":"%", "lr": 3})", R"(os.environ["HF_TOKEN"] = "%")", R"(["--token", "%"])",
        R"(ssh host "a --token \"%\" b")", R"(it's sh -c 'a --token '\''%'\'' b')"})
    expect_masked(pattern, "Made up; & more");
}

TEST(WithoutSecrets, MasksAWholeWordWhateverItsCharacters) {
  for (const std::string secret : {"Made up", "it's \"made\" up", "Made;up, a=b", "$made\nup", "1"})
    EXPECT_EQ(
        shell_words(without_secrets(shell_command(
            {"env", "PASSWORD=" + secret, "--password", secret, "--secret=" + secret, "a b"}))),
        (Words{"env", "PASSWORD=REDACTED", "--password", "REDACTED", "--secret=REDACTED", "a b"}));
}

TEST(WithoutSecrets, KeepsTheRestOfARemoteScript) {
  EXPECT_EQ(without_secrets("ssh host 'HF_TOKEN=MadeUp python a.py'"),
            "ssh host 'HF_TOKEN=REDACTED python a.py'");
}

TEST(WithoutSecrets, MasksShortOptionsOfTheProgramsThatTakePasswordsThere) {
  for (const char* pattern :
       {"/usr/bin/sshpass -p % ssh -p 22 host", "sshpass -f file ssh -p 22 host",
        "docker login -u me -p % host && docker run -p 80:80 image", "redis-cli -p 6379 -a % ping",
        "srun -J login -p gpu a"})
    expect_masked(pattern);
}

TEST(WithoutSecrets, MasksPasswordsOfUrls) {
  expect_masked("a --db postgresql://me:%@host:5432/runs redis://:%@host", "Made:up@1");
  expect_masked("pip install git+https://x-access-token:%@host/a.git@main");
  expect_masked("git clone https://%@host/a.git", made_up);
}

TEST(WithoutSecrets, MasksWellKnownTokensAnywhere) {
  for (const char* prefix : {"hf_", "ghp_", "github_pat_1_", "glpat-", "sk-", "sk-proj-a-", "AKIA",
                             "AIza", "xoxb-1-", "wandb_v1_", "eyJa.b."})
    expect_masked("a % -t % x=%,y /data/%/z", prefix + made_up);
}

TEST(WithoutSecrets, MasksOnlyRandomValuesOfAmbiguousNames) {
  expect_masked("wandb login % --key % HF_TOKEN_WRITE=% --start_token %", made_up);
}

TEST(WithoutSecrets, KeepsOrdinaryArgumentsAndProse) {
  for (const char* text :
       {"", "a --max_tokens 4711 --tokenizer gpt2 --tokens 50M --token_file /home/me/token",
        "a --instance_token sks --target-token Paris --pass 2; docker run --user 1000:1000 python "
        "-u a.py",
        "a --pad_token eos --eos-token=END --think_token '<think>' --null_token 50256",
        "a --text_key content --key 2 --monkey 3 --two-pass yes PWD=/tmp --credentials pdu.secret",
        "a --use_auth_token True --token -v --no-password b.py --password '' --token",
        R"sh(sh -c 'a --token $HF_TOKEN --api_key "${KEY}" --password $(cat file)')sh",
        "a hf_transfer hf_BertForSequenceClassification sk-learn "
        "task-0123456789abcdef0123456789abcdef",
        "a --revision 0123456789abcdef0123456789abcdef01234567",
        "a ssh://git@host:22/a https://host:80/a@b docker://debian:12@sha256:00",
        "energy per token: 3 J; it's the wrong password for 'user = ...' and 'password = ...'",
        "  two  blanks\tand \xff"})
    EXPECT_EQ(without_secrets(text), text);
}

TEST(WithoutSecrets, ChangesNothingTheSecondTimeAndKeepsTheNumberOfWords) {
  const Words pieces = {"--token", "password", "key",   "=",     " ", " ",  "'",  "\"",  "\\",
                        ":",       "://",      "@",     ",",     ";", "/",  "-c", "hf_", "a",
                        "$",       "1",        "login", made_up, "-", "\n", "+",  "True"};
  std::mt19937 random(1);
  for (int trial = 0; trial < 5000; ++trial) {
    Words words(1 + random() % 3);
    for (std::string& word : words)
      for (auto left = random() % 10; left > 0; --left) word += pieces[random() % pieces.size()];
    const std::string command = without_secrets(shell_command(words));
    ASSERT_EQ(shell_words(command).size(), words.size()) << shell_command(words);
    ASSERT_EQ(without_secrets(command), command) << shell_command(words);
    const std::string text = without_secrets(words[0]);
    ASSERT_EQ(without_secrets(text), text) << words[0];
  }
}

// A search in quadratic time would take minutes here.
TEST(WithoutSecrets, PassesLongTextsThatAlmostHaveSecrets) {
  for (const std::string piece : {"key=", "a://", "hf_", "\\", "token=$(", "key=\"a"}) {
    std::string text;
    while (text.size() < 200'000) text += piece;
    EXPECT_TRUE(without_secrets(text) == text) << piece;
  }
}

}  // namespace secrets_test
}  // namespace parajoule::base
