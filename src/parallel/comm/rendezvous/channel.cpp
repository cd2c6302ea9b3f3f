#include "parallel/comm/rendezvous/channel.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>

#include <openssl/err.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>

#include "base/error.h"

namespace parajoule::comm {
namespace {

constexpr std::string_view key_name = "parajoule";
constexpr std::size_t length_bytes = 4;
using Chunk = std::array<char, 16384>;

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
  // In memory, as OpenSSL's own writes to a closed socket would raise SIGPIPE.
  SSL_set_bio(tls, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  return tls;
}

/// Messages and their fields are preceded by their length, most significant byte first.
std::string with_length(std::string_view bytes) {
  std::string framed;
  for (const int shift : {24, 16, 8, 0}) framed += char(bytes.size() >> shift);
  return framed.append(bytes);
}

/// Removes the first of them from `bytes`, if it is complete.
std::optional<std::string_view> take_framed(std::string_view& bytes) {
  if (bytes.size() < length_bytes) return {};
  std::size_t length = 0;
  for (const char byte : bytes.substr(0, length_bytes)) length = length << 8 | std::uint8_t(byte);
  if (bytes.size() - length_bytes < length) return {};
  const std::string_view first = bytes.substr(length_bytes, length);
  bytes.remove_prefix(length_bytes + length);
  return first;
}

Channel::State why_greeting_failed() {
  const int reason = ERR_GET_REASON(ERR_peek_error());
  const bool of_key = reason == SSL_R_BINDER_DOES_NOT_VERIFY ||
                      reason == SSL_R_SSLV3_ALERT_ILLEGAL_PARAMETER ||
                      reason == SSL_R_TLSV1_ALERT_DECRYPT_ERROR;
  return of_key ? Channel::State::other_secret : Channel::State::other_protocol;
}

}  // namespace

Channel::Channel(Socket socket, std::string_view secret, Side side)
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

void Channel::send(const Message& message) {
  std::string fields;
  for (const std::string& field : message) fields += with_length(field);
  unsent_ += with_length(fields);
  flush();
}

std::optional<Channel::Message> Channel::receive() {
  if (auto message = next()) return message;
  if (!alive()) return {};
  const bool connected = read_socket();
  decrypt();
  flush();
  if (!connected && alive()) state_ = State::closed;
  return next();
}

short Channel::events() const { return outgoing_.empty() ? POLLIN : POLLIN | POLLOUT; }

void Channel::wait(base::Seconds at_most) const {
  pollfd file{socket_.descriptor(), events(), 0};
  poll(&file, 1, int(at_most.count() * 1000));
}

/// One chunk, so that nobody can fill the memory before TLS has looked at what they send.
bool Channel::read_socket() {
  Chunk chunk;
  const ssize_t got = recv(socket_.descriptor(), chunk.data(), chunk.size(), 0);
  if (got > 0) BIO_write(SSL_get_rbio(tls_.get()), chunk.data(), int(got));
  return got > 0 || (got < 0 && (errno == EAGAIN || errno == EINTR));
}

void Channel::decrypt() {
  ERR_clear_error();
  Chunk chunk;
  int got = 0;
  while ((got = SSL_read(tls_.get(), chunk.data(), int(chunk.size()))) > 0)
    received_.append(chunk.data(), std::size_t(got));
  if (SSL_is_init_finished(tls_.get())) state_ = State::open;
  if (SSL_get_error(tls_.get(), got) == SSL_ERROR_WANT_READ) return;
  state_ = state_ == State::open ? State::closed : why_greeting_failed();
  ERR_clear_error();
}

void Channel::flush() {
  if (state_ == State::open && !unsent_.empty()) {
    if (SSL_write(tls_.get(), unsent_.data(), int(unsent_.size())) <= 0) state_ = State::closed;
    unsent_.clear();
  }
  Chunk chunk;
  for (int got = 0;
       (got = BIO_read(SSL_get_wbio(tls_.get()), chunk.data(), int(chunk.size()))) > 0;)
    outgoing_.append(chunk.data(), std::size_t(got));
  if (outgoing_.empty()) return;
  // If the connection is broken, reading finds that out, after the last messages.
  const ssize_t sent =
      ::send(socket_.descriptor(), outgoing_.data(), outgoing_.size(), MSG_NOSIGNAL);
  if (sent > 0) outgoing_.erase(0, std::size_t(sent));
}

std::optional<Channel::Message> Channel::next() {
  std::string_view rest = received_;
  const auto whole = take_framed(rest);
  if (!whole) return {};
  Message message;
  std::string_view fields = *whole;
  // NOLINTNEXTLINE(bugprone-unchecked-optional-access): the condition checks it
  while (const auto field = take_framed(fields)) message.emplace_back(*field);
  received_.erase(0, received_.size() - rest.size());
  return message;
}

}  // namespace parajoule::comm
