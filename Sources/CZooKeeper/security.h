#ifndef CZOOKEEPER_SECURITY_H
#define CZOOKEEPER_SECURITY_H

// The parts of OpenSSL 3 and Cyrus SASL 2 that this package uses. They are declared here so that building needs neither
// library's headers. Both libraries keep their ABI stable within a major version.

#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>

#define CZK_DECLARE(result, name, parameters) result(*_Nonnull name) parameters;
#define CZK_BIND(result, name, parameters)                                                                                 \
    if (!(symbol = dlsym(library, #name))) return #name;                                                                   \
    table->name = (result(*) parameters)symbol;

// MARK: OpenSSL

struct czk_ssl_context;
struct czk_ssl;
struct czk_bio;
struct czk_x509;

#define CZK_OPENSSL_FUNCTIONS(X)                                                                                           \
    X(const void *, TLS_client_method, (void))                                                                             \
    X(struct czk_ssl_context *, SSL_CTX_new, (const void *))                                                               \
    X(void, SSL_CTX_free, (struct czk_ssl_context *))                                                                      \
    X(long, SSL_CTX_ctrl, (struct czk_ssl_context *, int, long, void *))                                                   \
    X(uint64_t, SSL_CTX_set_options, (struct czk_ssl_context *, uint64_t))                                                 \
    X(void, SSL_CTX_set_verify, (struct czk_ssl_context *, int, void *))                                                   \
    X(int, SSL_CTX_set_default_verify_paths, (struct czk_ssl_context *))                                                   \
    X(int, SSL_CTX_load_verify_file, (struct czk_ssl_context *, const char *))                                             \
    X(void, SSL_CTX_set_default_passwd_cb_userdata, (struct czk_ssl_context *, const char *))                              \
    X(int, SSL_CTX_use_certificate_chain_file, (struct czk_ssl_context *, const char *))                                   \
    X(int, SSL_CTX_use_PrivateKey_file, (struct czk_ssl_context *, const char *, int))                                     \
    X(int, SSL_CTX_check_private_key, (struct czk_ssl_context *))                                                          \
    X(struct czk_ssl *, SSL_new, (struct czk_ssl_context *))                                                               \
    X(void, SSL_free, (struct czk_ssl *))                                                                                  \
    X(long, SSL_ctrl, (struct czk_ssl *, int, long, const char *))                                                         \
    X(int, SSL_set1_host, (struct czk_ssl *, const char *))                                                                \
    X(void, SSL_set_hostflags, (struct czk_ssl *, unsigned))                                                               \
    X(void, SSL_set_bio, (struct czk_ssl *, struct czk_bio *, struct czk_bio *))                                           \
    X(int, SSL_connect, (struct czk_ssl *))                                                                                \
    X(int, SSL_read, (struct czk_ssl *, void *, int))                                                                      \
    X(int, SSL_write, (struct czk_ssl *, const void *, int))                                                               \
    X(int, SSL_shutdown, (struct czk_ssl *))                                                                               \
    X(int, SSL_get_error, (struct czk_ssl *, int))                                                                         \
    X(long, SSL_get_verify_result, (struct czk_ssl *))                                                                     \
    X(struct czk_x509 *, SSL_get_certificate, (struct czk_ssl *))                                                          \
    X(void *, SSL_get0_verified_chain, (struct czk_ssl *))                                                                 \
    X(const void *, BIO_s_mem, (void))                                                                                     \
    X(struct czk_bio *, BIO_new, (const void *))                                                                           \
    X(int, BIO_free, (struct czk_bio *))                                                                                   \
    X(int, BIO_read, (struct czk_bio *, void *, int))                                                                      \
    X(int, BIO_write, (struct czk_bio *, const void *, int))                                                               \
    X(size_t, BIO_ctrl_pending, (struct czk_bio *))                                                                        \
    X(int, OPENSSL_sk_num, (const void *))                                                                                 \
    X(struct czk_x509 *, OPENSSL_sk_value, (const void *, int))                                                            \
    X(const void *, X509_get0_notAfter, (struct czk_x509 *))                                                               \
    X(const void *, X509_get_subject_name, (struct czk_x509 *))                                                            \
    X(int, X509_NAME_print_ex, (struct czk_bio *, const void *, int, unsigned long))                                       \
    X(const char *, X509_verify_cert_error_string, (long))                                                                 \
    X(int, ASN1_TIME_diff, (int *, int *, const void *, const void *))                                                     \
    X(void, ERR_clear_error, (void))                                                                                       \
    X(unsigned long, ERR_peek_error, (void))                                                                               \
    X(const char *, ERR_reason_error_string, (unsigned long))                                                              \
    X(int, OPENSSL_init_ssl, (uint64_t, const void *))

struct czk_openssl {
    CZK_OPENSSL_FUNCTIONS(CZK_DECLARE)
};

// Fills the table from a loaded library. Returns the name of the first missing symbol, or NULL on success.
static inline const char *_Nullable czk_bind_openssl(void *_Nonnull library, struct czk_openssl *_Nonnull table) {
    void *symbol;
    CZK_OPENSSL_FUNCTIONS(CZK_BIND)
    return NULL;
}

// MARK: Cyrus SASL

struct czk_sasl_connection;

struct czk_sasl_callback {
    unsigned long id;
    void *function;
    void *context;
};

// A value that a mechanism needs from its caller. A list of prompts ends with the ID 0.
struct czk_sasl_prompt {
    unsigned long id;
    const char *challenge, *prompt, *default_result;
    const void *result;
    unsigned length;
};

struct czk_sasl_properties {
    unsigned minimum_strength, maximum_strength, maximum_buffer_size, flags;
    const char **names, **values;
};

#define CZK_SASL_FUNCTIONS(X)                                                                                              \
    X(int, sasl_client_init, (const struct czk_sasl_callback *))                                                           \
    X(int, sasl_client_new,                                                                                                \
      (const char *, const char *, const char *, const char *, const struct czk_sasl_callback *, unsigned,                 \
       struct czk_sasl_connection **))                                                                                     \
    X(int, sasl_setprop, (struct czk_sasl_connection *, int, const struct czk_sasl_properties *))                          \
    X(int, sasl_client_start,                                                                                              \
      (struct czk_sasl_connection *, const char *, struct czk_sasl_prompt **, const char **, unsigned *, const char **))   \
    X(int, sasl_client_step,                                                                                               \
      (struct czk_sasl_connection *, const void *, unsigned, struct czk_sasl_prompt **, const void **, unsigned *))        \
    X(const char *, sasl_errdetail, (struct czk_sasl_connection *))                                                        \
    X(void, sasl_dispose, (struct czk_sasl_connection **))

struct czk_sasl {
    CZK_SASL_FUNCTIONS(CZK_DECLARE)
};

// Fills the table from a loaded library. Returns the name of the first missing symbol, or NULL on success.
static inline const char *_Nullable czk_bind_sasl(void *_Nonnull library, struct czk_sasl *_Nonnull table) {
    void *symbol;
    CZK_SASL_FUNCTIONS(CZK_BIND)
    return NULL;
}

enum {
    CZK_SASL_CB_LOG = 2,
    CZK_SASL_CB_USER = 0x4001,
    CZK_SASL_CB_AUTHNAME = 0x4002,
    CZK_SASL_CB_PASS = 0x4004,
    CZK_SASL_CB_GETREALM = 0x4008,
};

static inline int czk_sasl_discard_log(void *context, int level, const char *message) { return 0; }

// The callbacks of every exchange, which must outlive it. An entry without a function makes the library prompt for that
// value. The log callback keeps the library from writing to syslog.
static inline const struct czk_sasl_callback *_Nonnull czk_sasl_callbacks(void) {
    static const struct czk_sasl_callback callbacks[] = {
        {CZK_SASL_CB_LOG, (void *)czk_sasl_discard_log, NULL},
        {CZK_SASL_CB_USER, NULL, NULL},
        {CZK_SASL_CB_AUTHNAME, NULL, NULL},
        {CZK_SASL_CB_PASS, NULL, NULL},
        {CZK_SASL_CB_GETREALM, NULL, NULL},
        {0, NULL, NULL},
    };
    return callbacks;
}

#endif
