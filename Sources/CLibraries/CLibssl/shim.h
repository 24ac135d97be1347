#pragma once
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

// What OpenSSL has as macros, as functions.

// Server Name Indication (RFC 6066 §3).
static inline int vipd_tls_set_server_name(SSL *session, const char *name) {
  return (int)SSL_set_tlsext_host_name(session, name);
}

// Writes 32 bytes, and returns whether it did. Each thread keeps a context: HMAC() makes a new one for each message, which takes longer
// than the hash.
static inline _Bool vipd_hmac_sha256(const void *key, size_t key_size, const void *message, size_t size, unsigned char *code) {
  static _Thread_local EVP_MAC_CTX *context;
  if (context == NULL) {
    OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string("digest", "SHA256", 0), OSSL_PARAM_construct_end()};
    EVP_MAC *algorithm = EVP_MAC_fetch(NULL, "HMAC", NULL);
    context = algorithm == NULL ? NULL : EVP_MAC_CTX_new(algorithm);
    EVP_MAC_free(algorithm);
    if (context == NULL || !EVP_MAC_CTX_set_params(context, parameters)) return 0;
  }
  return EVP_MAC_init(context, key, key_size, NULL) && EVP_MAC_update(context, message, size) && EVP_MAC_final(context, code, NULL, 32);
}
