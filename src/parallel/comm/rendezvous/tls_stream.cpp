#include "parallel/comm/rendezvous/tls_stream.h"

#include <algorithm>
#include <cerrno>

#include <openssl/err.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "base/error.h"

namespace parajoule::comm {
namespace {

constexpr std::string_view key_name = "parajoule";
constexpr std::size_t chunk_bytes = 1 << 16;
/// AES-GCM allows 2^24.5 records (RFC 8446, section 5.5), an hour at 1 Gbit/s, and OpenSSL does not
/// count them. This limit is so low that tests reach it.
constexpr std::size_t writes_per_key = 256;

unsigned key_of_server(SSL* tls, const char*, unsigned char* key, unsigned room) {
  if (room < SHA256_DIGEST_LENGTH) return 0;
  std::copy_n(static_cast<const unsigned char*>(SSL_get_app_data(tls)), SHA256_DIGEST_LENGTH, key);
  return SHA256_DIGEST_LENGTH;
}

unsigned key_of_client(SSL* tls, const char*, char* name, unsigned name_room, unsigned char* key,
                       unsigned room) {
  if (name_room <= key_name.size()) return 0;
  *std::ranges::copy(key_name, name).out = 0;
  return key_of_server(tls, name, key, room);
}

SSL* new_connection() {
  const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context(SSL_CTX_new(TLS_method()),
                                                             SSL_CTX_free);
  const bool made = context && SSL_CTX_set_min_proto_version(context.get(), TLS1_3_VERSION) == 1 &&
                    SSL_CTX_set_ciphersuites(context.get(), "TLS_AES_128_GCM_SHA256") == 1 &&
                    SSL_CTX_set_num_tickets(context.get(), 0) == 1;
  SSL* tls = made ? SSL_new(context.get()) : nullptr;
  if (!tls) throw base::Error(base::Fault::environment, "this OpenSSL does not offer TLS 1.3");
  // In memory, as OpenSSL's own writes to a closed socket would raise SIGPIPE, and a key update
  // that cannot be written would keep both sides from reading.
  SSL_set_bio(tls, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  return tls;
}

TlsStream::State why_greeting_failed() {
  const int reason = ERR_GET_REASON(ERR_peek_error());
  const bool of_key = reason == SSL_R_BINDER_DOES_NOT_VERIFY ||
                      reason == SSL_R_SSLV3_ALERT_ILLEGAL_PARAMETER ||
                      reason == SSL_R_TLSV1_ALERT_DECRYPT_ERROR;
  return of_key ? TlsStream::State::other_secret : TlsStream::State::other_protocol;
}

}  // namespace

TlsStream::TlsStream(Socket socket, std::string_view secret, Side side)
    : socket_(std::move(socket)), tls_(new_connection(), SSL_free) {
  SHA256(reinterpret_cast<const unsigned char*>(secret.data()), secret.size(), key_.data());
  SSL_set_app_data(tls_.get(), key_.data());
  if (side == Side::server) {
    SSL_set_psk_server_callback(tls_.get(), key_of_server);
    SSL_set_accept_state(tls_.get());
    return;
  }
  SSL_set_psk_client_callback(tls_.get(), key_of_client);
  // No certificate is trusted, so a server cannot show one in place of the key.
  SSL_set_verify(tls_.get(), SSL_VERIFY_PEER, nullptr);
  SSL_set_connect_state(tls_.get());
}

template <class Call>
bool TlsStream::fed(Call call) {
  int error = SSL_ERROR_NONE;
  do {
    ERR_clear_error();
    error = SSL_get_error(tls_.get(), call());
  } while (error == SSL_ERROR_WANT_READ && read_socket());
  if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ) {
    state_ = state_ == State::open ? State::closed : why_greeting_failed();
    ERR_clear_error();
  }
  if (error != SSL_ERROR_NONE || state_ == State::greeting) write_socket();
  return error == SSL_ERROR_NONE;
}

bool TlsStream::handshake() {
  if (state_ == State::greeting && fed([this] { return SSL_do_handshake(tls_.get()); }))
    state_ = State::open;
  return state_ == State::open;
}

std::size_t TlsStream::read(std::span<std::byte> into) {
  std::size_t got = 0;
  const auto decrypt = [&] { return SSL_read_ex(tls_.get(), into.data(), into.size(), &got); };
  return handshake() && fed(decrypt) ? got : 0;
}

std::size_t TlsStream::write(std::span<const std::byte> bytes) {
  if (!handshake()) return 0;
  write_socket();
  if (!unsent_.empty() || bytes.empty()) return 0;
  if (++writes_ % writes_per_key == 0) SSL_key_update(tls_.get(), SSL_KEY_UPDATE_NOT_REQUESTED);
  const std::size_t taken = std::min(bytes.size(), chunk_bytes);
  if (!fed([&] { return SSL_write(tls_.get(), bytes.data(), int(taken)); })) return 0;
  write_socket();
  return taken;
}

/// One chunk, so that nobody can fill the memory before TLS has looked at what they send.
bool TlsStream::read_socket() {
  std::array<char, chunk_bytes> chunk;
  // NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): the socket is non-blocking.
  const ssize_t got = recv(socket_.descriptor(), chunk.data(), chunk.size(), 0);
  if (got == 0 || is_broken(got)) state_ = State::closed;
  return got > 0 && BIO_write(SSL_get_rbio(tls_.get()), chunk.data(), int(got)) == got;
}

void TlsStream::write_socket() {
  BIO* encrypted = SSL_get_wbio(tls_.get());
  if (const std::size_t count = BIO_ctrl_pending(encrypted)) {
    unsent_.resize(unsent_.size() + count);
    BIO_read(encrypted, &unsent_[unsent_.size() - count], int(count));
  }
  if (unsent_.empty()) return;
  const ssize_t sent = send(socket_.descriptor(), unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
  if (!is_broken(sent) && sent > 0) unsent_.erase(0, std::size_t(sent));
}

bool TlsStream::is_broken(ssize_t result) {
  if (result >= 0 || errno == EAGAIN || errno == EINTR) return false;
  if (error_ == 0) error_ = errno;
  return true;
}

bool TlsStream::timed_out() const { return error_ != 0 && error_ != ECONNRESET && error_ != EPIPE; }

pollfd TlsStream::awaited() const {
  return {alive() ? socket_.descriptor() : -1, short(unsent_.empty() ? POLLIN : POLLIN | POLLOUT),
          0};
}

}  // namespace parajoule::comm
