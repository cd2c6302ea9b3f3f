#include "base/secrets.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <vector>

#include "base/shell.h"

namespace parajoule::base {
namespace {

/// The mask needs no quotes in a shell, a URL or a file name.
constexpr std::string_view mask = "REDACTED";
/// Only this many bytes decide whether a value is secret, which keeps the time linear.
constexpr std::size_t deciding_bytes = 128;

bool is_digit(char sign) { return sign >= '0' && sign <= '9'; }
bool is_upper(char sign) { return sign >= 'A' && sign <= 'Z'; }
bool is_lower(char sign) { return sign >= 'a' && sign <= 'z'; }
bool is_alphanumeric(char sign) { return is_digit(sign) || is_upper(sign) || is_lower(sign); }
bool is_in_identifier(char sign) { return is_alphanumeric(sign) || sign == '_' || sign == '-'; }
bool is_in_name(char sign) { return is_in_identifier(sign) || sign == '.'; }
bool is_blank(char sign) { return sign == ' ' || (sign >= '\t' && sign <= '\r'); }
bool is_quote(char sign) { return sign == '\'' || sign == '"' || sign == '`'; }

bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
  return std::ranges::contains(words, word);
}

/// The longest beginning of `text` whose characters all `belong`.
std::string_view leading(std::string_view text, bool (*belong)(char)) {
  return {text.begin(), std::ranges::find_if_not(text, belong)};
}

/// Removes `prefix` from `text`, and says whether it was there.
bool skip(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

bool skip_blanks(std::string_view& text) {
  const std::size_t blanks = leading(text, is_blank).size();
  text.remove_prefix(blanks);
  return blanks > 0;
}

/// Whether `text` begins with an identifier that has 20 mixed letters and digits in a row.
bool looks_random(std::string_view text) {
  for (text = leading(text, is_in_identifier); !text.empty();) {
    const std::string_view run = leading(text, is_alphanumeric);
    const auto digits = std::size_t(std::ranges::count_if(run, is_digit));
    if (run.size() >= 20 && digits > 0 && digits < run.size()) return true;
    text.remove_prefix(std::min(run.size() + 1, text.size()));
  }
  return false;
}

/// Which values of a name are secret.
enum class Secrecy : std::uint8_t {
  none,
  random_values,   ///< `--key`, `--pad_token`: the name is also used for harmless things
  unusual_values,  ///< `--trigger_token`: as `token`, but a plain word is a piece of text
  token,           ///< all but the numbers and special tokens of a vocabulary
  password
};

/// `--wandb.apiKey2` as "wandb", "api", "key".
std::vector<std::string> parts_of(std::string_view name) {
  std::vector<std::string> parts;
  char before = '-';
  for (const char sign : name) {
    if (is_lower(sign) || is_upper(sign)) {
      if (!is_lower(before) && !is_upper(before)) parts.emplace_back();
      if (is_lower(before) && is_upper(sign)) parts.emplace_back();
      parts.back() += is_upper(sign) ? char(sign - 'A' + 'a') : sign;
    }
    before = sign;
  }
  return parts;
}

/// Whether `noun` names a password, after `qualifier`, which is empty if the noun stands alone.
bool names_password(std::string_view qualifier, std::string_view noun) {
  if (noun == "key")
    return is_among(qualifier, {"access", "account", "admin", "api", "app", "auth", "client",
                                "encryption", "hf", "license", "master", "openai", "private",
                                "secret", "signing", "subscription", "wandb"});
  if (noun == "pass" || noun == "pwd")
    return is_among(qualifier, {"admin", "db", "ftp", "mysql", "proxy", "redis", "smtp", "user"});
  return noun.ends_with("password") ||
         is_among(noun, {"accesskey", "apikey", "authkey", "authorization", "passphrase", "passwd",
                         "secret", "secretkey", "sshpass"});
}

/// Whether "token" after this word means a piece of a model's input.
bool is_of_vocabulary(std::string_view qualifier) {
  return is_among(qualifier, {"audio", "blank",   "bos",         "class",       "cls",   "end",
                              "eod",   "eos",     "eot",         "first",       "image", "last",
                              "mask",  "max",     "initializer", "min",         "next",  "num",
                              "pad",   "padding", "per",         "placeholder", "sep",   "sentinel",
                              "sos",   "unk",     "special",     "start",       "stop",  "video"});
}

/// Whether "token" after this word gives access to something.
bool is_of_service(std::string_view qualifier) {
  return is_among(qualifier, {"", "access", "api", "auth", "bearer", "bot", "github", "gitlab",
                              "hf", "hub", "refresh", "secret", "session", "wandb"});
}

Secrecy secrecy_of(std::string_view name) {
  const std::vector<std::string> parts = parts_of(name);
  if (parts.empty() || (name.starts_with('-') && is_among(parts.front(), {"no", "ask"})))
    return Secrecy::none;
  const std::string_view noun = parts.back();
  const std::string_view qualifier =
      parts.size() > 1 ? parts[parts.size() - 2] : std::string_view();
  if (names_password(qualifier, noun)) return Secrecy::password;
  if (is_among(noun, {"accesstoken", "apitoken", "authtoken", "hftoken"}) ||
      (noun == "pass" && qualifier.empty()) || (noun == "token" && is_of_service(qualifier)))
    return Secrecy::token;
  if (noun == "token" && !is_of_vocabulary(qualifier)) return Secrecy::unusual_values;
  if (noun == "wandb") return Secrecy::random_values;
  const auto hints_at_secret = [](const std::string& part) {
    return is_among(part, {"auth", "cookie", "credential", "credentials", "key", "login", "pass",
                           "pat", "relogin", "sig", "signature", "token"}) ||
           names_password("", part);
  };
  return std::ranges::any_of(parts, hints_at_secret) ? Secrecy::random_values : Secrecy::none;
}

/// Whether `value` only says where the secret is: `$HF_TOKEN`, `${...}` or `$(...)`.
bool is_reference(std::string_view value) {
  if (!skip(value, "$") || value.empty()) return false;
  return value[0] == '(' || value[0] == '{' ||
         std::ranges::all_of(value, [](char sign) { return is_upper(sign) || sign == '_'; });
}

bool is_secret(Secrecy secrecy, std::string_view value) {
  if (secrecy == Secrecy::none || value.empty() || value.starts_with(mask)) return false;
  if (secrecy == Secrecy::random_values) return looks_random(value.substr(0, deciding_bytes));
  if (is_reference(value) ||
      is_among(value, {"true", "True", "false", "False", "none", "None", "null"}))
    return false;
  const bool is_word = value.size() <= 12 && std::ranges::all_of(value.substr(1), is_lower) &&
                       (is_lower(value[0]) || is_upper(value[0]));
  if (secrecy == Secrecy::unusual_values && is_word) return false;
  const bool is_index = value.size() <= 6 && std::ranges::all_of(value, is_digit);
  return secrecy == Secrecy::password || !(is_index || value[0] == '<' || value[0] == '[');
}

/// Whether the word after `name` is its value, as in `--token X` and `wandb login X`.
bool takes_next_word(std::string_view name) { return name.starts_with('-') || name == "login"; }

bool takes_login(std::string_view option) {
  return is_among(option, {"-u", "--user", "--proxy-user"});
}

/// Returns the password in curl's `--user NAME:PASSWORD`. Docker's `--user 1000:1000` has none.
std::optional<std::string_view> login_password(std::string_view option, std::string_view value) {
  if (!takes_login(option)) return {};
  const std::size_t colon = value.find(':');
  if (colon == value.npos || !is_secret(Secrecy::token, value.substr(colon + 1))) return {};
  return value.substr(colon + 1);
}

bool is_option(std::string_view word) {
  return word.starts_with("--") || (word.starts_with('-') && leading(word, is_in_name).size() <= 2);
}

/// The quotation mark at the beginning of `text`, as an enclosing string has escaped it.
std::string_view leading_quote(std::string_view text) {
  for (const std::string_view nested : {R"('\'')", R"('"'"')"})
    if (text.starts_with(nested)) return nested;
  const std::size_t escapes = std::min(text.substr(0, 8).find_first_not_of('\\'), text.size());
  return text.substr(0, escapes < text.size() && is_quote(text[escapes]) ? escapes + 1 : 0);
}

/// The beginning of `text` up to the closing `quote`.
std::string_view quoted_value(std::string_view text, std::string_view quote) {
  std::size_t end = 0;
  while (end < text.size()) {
    const std::string_view found = leading_quote(text.substr(end));
    if (found == quote) break;
    end += std::max<std::size_t>(found.size(), 1);
  }
  return text.substr(0, end);
}

/// The value at the beginning of `text`. Punctuation may be part of a password, so it ends the
/// value only before a blank, more punctuation or another assignment.
std::string_view bare_value(std::string_view text) {
  const auto is_punctuation = [](char sign) {
    return std::string_view(";&|,)}").find(sign) != std::string_view::npos;
  };
  const auto is_at_end = [](std::string_view rest) {
    return rest.empty() || is_blank(rest[0]) || !leading_quote(rest).empty();
  };
  std::size_t end = 0;
  for (; !is_at_end(text.substr(end)); ++end) {
    if (!is_punctuation(text[end])) continue;
    const std::string_view after = text.substr(end + 1);
    const std::size_t name = leading(after, is_in_name).size();
    if (is_at_end(after) || is_punctuation(after[0]) ||
        (name > 0 && after.substr(name).starts_with('=')))
      break;
  }
  return text.substr(0, end);
}

/// The text from the value of `name` on, given the text after the name; nothing if it has no value.
std::optional<std::string_view> from_value(std::string_view name, std::string_view rest) {
  const std::string_view quote = leading_quote(rest);
  rest.remove_prefix(quote.size());
  if (!quote.empty()) skip(rest, "]");                           // os.environ["HF_TOKEN"]
  if (!quote.empty() && takes_next_word(name)) skip(rest, ",");  // ["--token", "X"]
  bool is_spaced = skip_blanks(rest);
  if (skip(rest, "=")) {
    is_spaced = skip_blanks(rest) || is_spaced;
    if (is_spaced && leading_quote(rest).empty()) return {};
  } else if (skip(rest, ":")) {
    // Prose has colons too, but not after names like those of HTTP headers.
    const bool is_header = name.find_first_of("-_") != name.npos || name.ends_with("uthorization");
    if (!(skip_blanks(rest) && is_header) && quote.empty()) return {};
  } else {
    if (skip(rest, "\\\n")) skip_blanks(rest);
    if (!takes_next_word(name) || (!is_spaced && quote.empty()) || is_option(rest)) return {};
  }
  return rest;
}

/// The secret in the text after `name`, as a part of that text.
std::optional<std::string_view> secret_after(std::string_view name, std::string_view text) {
  const Secrecy secrecy = secrecy_of(name);
  const auto found =
      secrecy == Secrecy::none && !takes_login(name) ? std::nullopt : from_value(name, text);
  if (!found) return {};
  std::string_view rest = *found;
  const std::string_view quote = leading_quote(rest);
  rest.remove_prefix(quote.size());
  if (rest.empty() || is_blank(rest[0])) return {};
  for (const std::string_view scheme : {"Bearer ", "bearer ", "Basic ", "Token ", "token "})
    if (name.ends_with("uthorization")) skip(rest, scheme);
  const auto value_in = [&](std::string_view part) {
    return quote.empty() ? bare_value(part) : quoted_value(part, quote);
  };
  const std::string_view beginning = value_in(rest.substr(0, deciding_bytes));
  if (login_password(name, beginning)) return login_password(name, value_in(rest));
  if (!is_secret(secrecy, beginning)) return {};
  return value_in(rest);
}

/// Follows the words of a command, because `-p` means a password only to some programs.
class ShortOptions {
 public:
  /// Returns `--password` for such an option, and any other word as it is.
  std::string_view spelled_out(std::string_view word) {
    if (word.empty()) return word;
    const bool is_password = word == of_password_;
    const std::string_view program = word.substr(word.rfind('/') + 1);
    if (program == "sshpass" || (word == "login" && follows_client_))
      of_password_ = "-p";
    else if (program == "redis-cli")
      of_password_ = "-a";
    else if (is_password || is_among(program, {"ssh", "scp", "sftp", "rsync", "srun", "run"}))
      of_password_ = {};  // To these, `-p` is a port or a partition.
    follows_client_ = is_among(program, {"az", "docker", "oc", "podman", "registry", "skopeo"});
    return is_password ? "--password" : word;
  }

 private:
  std::string_view of_password_;
  bool follows_client_ = false;
};

std::string without_named_values(std::string_view text) {
  std::string masked;
  ShortOptions options;
  while (!text.empty()) {
    const std::string_view name = leading(text, is_in_name);
    const std::size_t passed = std::max<std::size_t>(name.size(), 1);
    masked += text.substr(0, passed);
    text.remove_prefix(passed);
    if (const auto secret = secret_after(options.spelled_out(name), text)) {
      const auto start = std::size_t(secret->data() - text.data());
      masked.append(text.substr(0, start)).append(mask);
      text.remove_prefix(start + secret->size());
    }
  }
  return masked;
}

/// `scheme://user:PASSWORD@host` and `scheme://TOKEN@host`.
std::string without_url_passwords(std::string_view text) {
  std::string masked;
  for (std::size_t at = 0; (at = text.find("://")) != text.npos;) {
    masked += text.substr(0, at + 3);
    text.remove_prefix(at + 3);
    const std::string_view authority =
        leading(text, [](char sign) { return sign != '/' && !is_blank(sign) && !is_quote(sign); });
    const std::size_t end = authority.rfind('@');
    // An image's digest follows its tag: docker://debian:12@sha256:...
    if (end == text.npos || authority.substr(end).starts_with("@sha256:")) continue;
    const std::size_t colon = authority.find(':');
    const std::size_t start = colon < end && !looks_random(authority) ? colon + 1 : 0;
    if (!is_secret(start > 0 ? Secrecy::password : Secrecy::random_values,
                   authority.substr(start, end - start)))
      continue;
    masked.append(text.substr(0, start)).append(mask);
    text.remove_prefix(end);
  }
  return masked.append(text);
}

/// A kind of token that its issuer marks with a prefix.
struct TokenForm {
  std::string_view prefix;
  std::size_t least_bytes;  ///< after the prefix
  bool (*alphabet)(char);
};

constexpr TokenForm token_forms[] = {
    {"hf_", 30, is_alphanumeric},           // Hugging Face
    {"api_org_", 30, is_alphanumeric},      // Hugging Face
    {"wandb_v1_", 30, is_in_identifier},    // Weights & Biases
    {"ghp_", 30, is_alphanumeric},          // GitHub
    {"gho_", 30, is_alphanumeric},          // GitHub
    {"ghr_", 30, is_alphanumeric},          // GitHub
    {"ghs_", 30, is_alphanumeric},          // GitHub
    {"ghu_", 30, is_alphanumeric},          // GitHub
    {"github_pat_", 30, is_in_identifier},  // GitHub
    {"glpat-", 20, is_in_name},             // GitLab
    {"sk-", 32, is_alphanumeric},           // services for language models
    {"sk-ant-", 32, is_in_identifier},      // services for language models
    {"sk-proj-", 32, is_in_identifier},     // services for language models
    {"nvapi-", 32, is_in_identifier},       // NVIDIA
    {"AKIA", 16, is_alphanumeric},          // AWS
    {"AIza", 35, is_in_identifier},         // Google
    {"ya29.", 30, is_in_name},              // Google
    {"dapi", 32, is_alphanumeric},          // Databricks
    {"xoxb-", 20, is_in_identifier},        // Slack
    {"xoxp-", 20, is_in_identifier},        // Slack
    {"pypi-AgE", 30, is_in_identifier},     // PyPI
    {"eyJ", 30, is_in_name},                // JSON in Base64: web tokens, Neptune
};

/// The length of the well-known token at the beginning of `text`, or 0.
std::size_t token_length(std::string_view text) {
  for (const TokenForm& form : token_forms) {
    if (!text.starts_with(form.prefix)) continue;
    const std::size_t bytes = leading(text.substr(form.prefix.size()), form.alphabet).size();
    if (bytes >= form.least_bytes) return form.prefix.size() + bytes;
  }
  return 0;
}

std::string without_known_tokens(std::string_view text) {
  std::string masked;
  while (!text.empty()) {
    const std::size_t token = token_length(text);
    const std::size_t passed =
        token > 0 ? token : std::max<std::size_t>(leading(text, is_alphanumeric).size(), 1);
    masked += token > 0 ? mask : text.substr(0, passed);
    text.remove_prefix(passed);
  }
  return masked;
}

std::string masked_text(std::string_view text) {
  return without_named_values(without_url_passwords(without_known_tokens(text)));
}

/// Whether the word after `option` is a script, as after `sh -c` and `bash -lc`.
bool takes_script(std::string_view option) {
  return option.size() <= 5 && option.starts_with('-') && option.ends_with('c');
}

/// Here the end of a value is known, whatever characters it has.
std::string masked_command(std::vector<std::string> words) {
  std::string_view before;
  ShortOptions options;
  bool is_remote = false;  // Each word after `ssh` may be a script.
  for (std::string& word : words) {
    word = without_known_tokens(word);
    const std::size_t pluses = std::min(word.find_first_not_of('+'), word.size());  // of Hydra
    const std::string_view name = leading(std::string_view(word).substr(pluses), is_in_name);
    std::string_view value = std::string_view(word).substr(pluses + name.size());
    if (takes_next_word(before) && leading(before, is_in_name) == before && !is_option(word) &&
        is_secret(secrecy_of(before), word))
      word = mask;
    else if (const auto password = login_password(before, word))
      word.replace(word.size() - password->size(), password->size(), mask);
    else if (!is_remote && !takes_script(before) && skip(value, "=") &&
             is_secret(secrecy_of(name), value))
      word.replace(word.size() - value.size(), value.size(), mask);
    else
      word = masked_text(word);
    is_remote = is_remote || word == "ssh";
    before = options.spelled_out(word);
  }
  return shell_command(words);
}

bool is_command(std::string_view text) { return shell_command(shell_words(text)) == text; }

}  // namespace

std::string without_secrets(std::string_view command_or_text) {
  const std::string text =
      is_command(command_or_text) ? std::string(command_or_text) : masked_text(command_or_text);
  // A text whose only special characters were in its secrets is now a command too.
  return is_command(text) ? masked_command(shell_words(text)) : text;
}

}  // namespace parajoule::base
