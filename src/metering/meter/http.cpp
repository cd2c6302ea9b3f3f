#include "metering/meter/http.h"

#include <utility>

#include <fmt/format.h>

#include "base/shared_library.h"

namespace parajoule::meter {

using base::Seconds;

namespace {

// Of curl.h; the numbers are part of the library's binary interface (libcurl.so.4, since 2006).
using CurlHandle = void*;
enum Option : int {
  option_write_data = 10001,
  option_url = 10002,
  option_proxy = 10004,
  option_no_progress = 43,
  option_certificates = 10065,
  option_no_signal = 99,
  option_authentication = 107,
  option_timeout = 155,
  option_connect_timeout = 156,
  option_user = 10173,
  option_password = 10174,
  option_protocols = 181,
  option_write_function = 20011,
  option_progress_function = 20219,
  option_progress_data = 10057,
};
constexpr int info_status = 0x200002;
constexpr int info_redirect_url = 0x10001f;
constexpr long basic_authentication = 1;
constexpr long http_and_https = 1 | 2;
constexpr long global_all = 3;
constexpr std::size_t most_bytes = 1 << 20;

using Written = std::size_t (*)(char*, std::size_t, std::size_t, void*);
using Progressed = int (*)(void*, long long, long long, long long, long long);

std::size_t take(char* bytes, std::size_t size, std::size_t count, void* body) {
  auto& text = *static_cast<std::string*>(body);
  if (text.size() + size * count > most_bytes) return 0;  // the library gives up
  text.append(bytes, size * count);
  return size * count;
}

int look(void* stopped, long long, long long, long long, long long) {
  return (*static_cast<const std::function<bool()>*>(stopped))() ? 1 : 0;
}

/// An address as it may be shown: the library writes user and password into it.
std::string without_user(std::string address) {
  const std::size_t host = address.find("://");
  if (host == address.npos) return address;
  const std::size_t end = address.find_first_of("/?#", host + 3);
  const std::size_t user = address.substr(0, end).rfind('@');
  return user == address.npos ? address : address.erase(host + 3, user + 1 - (host + 3));
}

/// The functions of the library that are used.
struct CurlLibrary {
  int (*global_init)(long);
  CurlHandle (*init)();
  int (*set)(CurlHandle, int, ...);
  int (*perform)(CurlHandle);
  int (*info)(CurlHandle, int, ...);
  void (*cleanup)(CurlHandle);
  const char* (*words)(int);

  bool find(const base::SharedLibrary& from) {
    return find(from, global_init, "curl_global_init") && find(from, init, "curl_easy_init") &&
           find(from, set, "curl_easy_setopt") && find(from, perform, "curl_easy_perform") &&
           find(from, info, "curl_easy_getinfo") && find(from, cleanup, "curl_easy_cleanup") &&
           find(from, words, "curl_easy_strerror");
  }

  template <class Function>
  static bool find(const base::SharedLibrary& from, Function*& function, const char* name) {
    function = from.symbol<Function>(name);
    return function != nullptr;
  }
};

class Curl final : public Http {
 public:
  Curl(const CurlLibrary& library, CurlHandle handle, HttpAccess access)
      : library_(library), handle_(handle), access_(std::move(access)) {
    set(option_no_signal, 1L);
    set(option_no_progress, 0L);
    set(option_proxy, "");
    set(option_protocols, http_and_https);
    set(option_write_function, Written(take));
    set(option_progress_function, Progressed(look));
    if (!access_.user.empty()) {
      set(option_authentication, basic_authentication);
      set(option_user, access_.user.c_str());
      set(option_password, access_.password.c_str());
    }
    if (access_.certificate) set(option_certificates, access_.certificate->c_str());
  }
  ~Curl() override { library_.cleanup(handle_); }
  Curl(const Curl&) = delete;
  Curl& operator=(const Curl&) = delete;

  std::variant<HttpAnswer, std::string> get(const std::string& address, Seconds patience,
                                            const std::function<bool()>& stopped) override {
    HttpAnswer answer{0, {}};
    const long milliseconds = long(patience.count() * 1e3);
    set(option_url, address.c_str());
    set(option_timeout, milliseconds);
    set(option_connect_timeout, milliseconds);
    set(option_write_data, static_cast<void*>(&answer.body));
    set(option_progress_data, static_cast<const void*>(&stopped));
    if (const int code = library_.perform(handle_))
      return answer.body.size() * 2 > most_bytes
                 ? std::string("the answer is longer than 1 MiB")
                 : fmt::format("{} (curl {})", library_.words(code), code);
    library_.info(handle_, info_status, &answer.status);
    const char* moved_to = nullptr;
    if (library_.info(handle_, info_redirect_url, &moved_to) == 0 && moved_to)
      answer.moved_to = without_user(moved_to);
    return answer;
  }

 private:
  template <class Value>
  void set(int option, Value value) {
    library_.set(handle_, option, value);
  }

  CurlLibrary library_;
  CurlHandle handle_;
  HttpAccess access_;
};

}  // namespace

std::variant<std::unique_ptr<Http>, std::string> Http::open(const std::string& name,
                                                            HttpAccess access) {
  const auto loaded = base::SharedLibrary::open(name);
  if (const auto* why = std::get_if<std::string>(&loaded)) return *why;
  CurlLibrary library{};
  if (!library.find(std::get<base::SharedLibrary>(loaded))) return name + " is not libcurl";
  if (library.global_init(global_all) != 0) return name + " cannot be initialised";
  CurlHandle handle = library.init();
  if (!handle) return name + " gives no handle";
  return std::make_unique<Curl>(library, handle, std::move(access));
}

}  // namespace parajoule::meter
