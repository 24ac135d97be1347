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

// X25519 (RFC 7748) with 32-byte keys. Without `peer`, writes the public key; otherwise the shared secret. Fails for a peer's key of
// small order, and if the host's crypto policy forbids the curve.
static inline _Bool vipd_x25519(const unsigned char *private_key, const unsigned char *peer, unsigned char *result) {
  size_t size = 32;
  EVP_PKEY *own = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, private_key, 32);
  EVP_PKEY *other = peer == NULL ? NULL : EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, peer, 32);
  EVP_PKEY_CTX *context = own == NULL || other == NULL ? NULL : EVP_PKEY_CTX_new(own, NULL);
  _Bool is_done = peer == NULL ? own != NULL && EVP_PKEY_get_raw_public_key(own, result, &size) == 1
                               : context != NULL && EVP_PKEY_derive_init(context) == 1 &&
                                     EVP_PKEY_derive_set_peer(context, other) == 1 && EVP_PKEY_derive(context, result, &size) == 1;
  EVP_PKEY_CTX_free(context);
  EVP_PKEY_free(other);
  EVP_PKEY_free(own);
  if (!is_done) ERR_clear_error();
  return is_done;
}

// AES-256-GCM in place, with a 12-byte nonce. `message` has `clear_size` bytes that are only authenticated, then the text, then the
// 16-byte tag. Returns false if the tag of a decrypted message is wrong.
static inline _Bool vipd_aes_gcm(_Bool encrypts, const unsigned char *key, const unsigned char *nonce, unsigned char *message,
                                 int clear_size, int size) {
  static _Thread_local EVP_CIPHER_CTX *context;
  if (context == NULL) {
    context = EVP_CIPHER_CTX_new();
    if (context == NULL || !EVP_CipherInit_ex2(context, EVP_aes_256_gcm(), NULL, NULL, encrypts, NULL)) return 0;
  }
  unsigned char *text = message + clear_size, *tag = message + size - 16;
  int written;
  return EVP_CipherInit_ex2(context, NULL, key, nonce, encrypts, NULL) &&
         EVP_CipherUpdate(context, NULL, &written, message, clear_size) &&
         EVP_CipherUpdate(context, text, &written, text, (int)(tag - text)) &&
         (encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, 16, tag)) && EVP_CipherFinal_ex(context, tag, &written) &&
         (!encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, 16, tag));
}
