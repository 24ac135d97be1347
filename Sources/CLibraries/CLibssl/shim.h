// OpenSSL's headers, and small functions around its macros and contexts: for TLS, HMAC, HKDF, and AES-SIV.
#pragma once
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

// Keeps OpenSSL from freeing its state in exit(), while other threads may still use it. That has an effect only before
// the library's first use, so each way into the library begins with this call.
static inline void vipd_prepare_openssl(void) { OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); }

// Sets the Server Name Indication (RFC 6066 §3), and returns 1 if it did. Swift cannot call OpenSSL's macro.
static inline int vipd_tls_set_server_name(SSL *session, const char *name) {
  return (int)SSL_set_tlsext_host_name(session, name);
}

// HMAC-SHA256. Writes 32 bytes to `code`, and returns whether it did. Each thread keeps a context: HMAC() makes a new
// one for each message, which takes longer than the hash.
static inline _Bool vipd_hmac_sha256(const void *key, size_t key_size, const void *message, size_t size, unsigned char *code) {
  static _Thread_local EVP_MAC_CTX *context;
  if (context == NULL) {
    vipd_prepare_openssl();
    OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string("digest", "SHA256", 0), OSSL_PARAM_construct_end()};
    EVP_MAC *algorithm = EVP_MAC_fetch(NULL, "HMAC", NULL);
    context = algorithm == NULL ? NULL : EVP_MAC_CTX_new(algorithm);
    EVP_MAC_free(algorithm);
    if (context == NULL || !EVP_MAC_CTX_set_params(context, parameters)) return 0;
  }
  return EVP_MAC_init(context, key, key_size, NULL) && EVP_MAC_update(context, message, size) && EVP_MAC_final(context, code, NULL, 32);
}

// HKDF-SHA256 (RFC 5869). Writes `size` bytes, and returns whether it did.
static inline _Bool vipd_hkdf_sha256(const void *key, size_t key_size, const char *salt, const void *info, size_t info_size,
                                     unsigned char *output, size_t size) {
  vipd_prepare_openssl();
  OSSL_PARAM parameters[] = {
      OSSL_PARAM_construct_utf8_string("digest", "SHA256", 0),
      OSSL_PARAM_construct_octet_string("key", (void *)key, key_size),
      OSSL_PARAM_construct_octet_string("salt", (void *)salt, __builtin_strlen(salt)),
      OSSL_PARAM_construct_octet_string("info", (void *)info, info_size),
      OSSL_PARAM_construct_end(),
  };
  EVP_KDF *algorithm = EVP_KDF_fetch(NULL, "HKDF", NULL);
  EVP_KDF_CTX *context = algorithm == NULL ? NULL : EVP_KDF_CTX_new(algorithm);
  _Bool is_done = context != NULL && EVP_KDF_derive(context, output, size, parameters) == 1;
  EVP_KDF_CTX_free(context);
  EVP_KDF_free(algorithm);
  return is_done;
}

// The cipher AES-256-SIV; NULL if the host's crypto policy forbids it.
static inline const EVP_CIPHER *vipd_aes_siv_cipher(void) {
  static _Thread_local EVP_CIPHER *cipher;
  if (cipher == NULL) {
    vipd_prepare_openssl();
    cipher = EVP_CIPHER_fetch(NULL, "AES-256-SIV", NULL);
  }
  return cipher;
}

// AES-256-SIV (RFC 5297) in place, with a key of 64 bytes. `message` has `header_size` bytes that are only
// authenticated, then the tag of 16 bytes, and then the text, which must not be empty. Returns false if a tag to
// decrypt is wrong.
static inline _Bool vipd_aes_siv(_Bool encrypts, const unsigned char *key, unsigned char *message, int header_size, int size) {
  unsigned char *tag = message + header_size;
  unsigned char *text = tag + 16;
  int written;
  const EVP_CIPHER *cipher = vipd_aes_siv_cipher();
  EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
  _Bool is_done = context != NULL &&
                  EVP_CipherInit_ex2(context, cipher, key, NULL, encrypts, NULL) == 1 &&
                  (encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, 16, tag) == 1) &&
                  EVP_CipherUpdate(context, NULL, &written, message, header_size) == 1 &&
                  EVP_CipherUpdate(context, text, &written, text, size - header_size - 16) == 1 &&
                  EVP_CipherFinal_ex(context, text, &written) == 1 &&
                  (!encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, 16, tag) == 1);
  EVP_CIPHER_CTX_free(context);
  if (!is_done) ERR_clear_error();
  return is_done;
}
