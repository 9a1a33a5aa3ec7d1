#ifndef CZOOKEEPER_SECURITY_H
#define CZOOKEEPER_SECURITY_H

// The parts of OpenSSL 3 and 1.1, Cyrus SASL 2 and MIT Kerberos that this package uses. They are declared here so that
// building needs none of their headers. The libraries keep their ABI stable within a major version.

#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>

#define CZK_DECLARE(result, name, parameters) result(*_Nonnull name) parameters;
#define CZK_BIND(result, name, parameters)                                                                                 \
    if (!(symbol = dlsym(library, #name))) return #name;                                                                   \
    table->name = (result(*) parameters)symbol;
#define CZK_DECLARE_OPTIONAL(result, name, parameters) result(*_Nullable name) parameters;
#define CZK_BIND_OPTIONAL(result, name, parameters) table->name = (result(*) parameters)dlsym(library, #name);

// MARK: OpenSSL

struct czk_ssl_context;
struct czk_ssl;
struct czk_bio;
struct czk_x509;
struct czk_key;
struct czk_pkcs12;

// `NAME_CONSTRAINTS`, whose fields are stacks of `GENERAL_SUBTREE`.
struct czk_name_constraints {
    void *permitted, *excluded;
};

// The start of a `GENERAL_SUBTREE`.
struct czk_subtree {
    void *name;
};

#define CZK_OPENSSL_FUNCTIONS(X)                                                                                           \
    X(const void *, TLS_client_method, (void))                                                                             \
    X(struct czk_ssl_context *, SSL_CTX_new, (const void *))                                                               \
    X(void, SSL_CTX_free, (struct czk_ssl_context *))                                                                      \
    X(long, SSL_CTX_ctrl, (struct czk_ssl_context *, int, long, void *))                                                   \
    X(uint64_t, SSL_CTX_set_options, (struct czk_ssl_context *, uint64_t))                                                 \
    X(void, SSL_CTX_set_verify, (struct czk_ssl_context *, int, void *))                                                   \
    X(int, SSL_CTX_set_default_verify_dir, (struct czk_ssl_context *))                                                     \
    X(struct czk_ssl *, SSL_new, (struct czk_ssl_context *))                                                               \
    X(void, SSL_free, (struct czk_ssl *))                                                                                  \
    X(long, SSL_ctrl, (struct czk_ssl *, int, long, const char *))                                                         \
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
    X(void *, SSL_CTX_get_cert_store, (struct czk_ssl_context *))                                                          \
    X(int, SSL_use_cert_and_key, (struct czk_ssl *, struct czk_x509 *, struct czk_key *, void *, int))                     \
    X(void *, SSL_get_peer_cert_chain, (struct czk_ssl *))                                                                 \
    X(struct czk_bio *, BIO_new_mem_buf, (const void *, int))                                                              \
    X(void *, OPENSSL_sk_new_null, (void))                                                                                 \
    X(int, OPENSSL_sk_push, (void *, struct czk_x509 *))                                                                   \
    X(void, OPENSSL_sk_free, (void *))                                                                                     \
    X(void, X509_free, (struct czk_x509 *))                                                                                \
    X(const void *, X509_get_issuer_name, (struct czk_x509 *))                                                             \
    X(uint32_t, X509_get_extended_key_usage, (struct czk_x509 *))                                                          \
    X(struct czk_key *, X509_get0_pubkey, (struct czk_x509 *))                                                             \
    X(int, X509_check_issued, (struct czk_x509 *, struct czk_x509 *))                                                      \
    X(int, X509_check_private_key, (struct czk_x509 *, struct czk_key *))                                                  \
    X(int, X509_verify, (struct czk_x509 *, struct czk_key *))                                                             \
    X(const char *, X509_get_default_cert_file, (void))                                                                    \
    X(const char *, X509_get_default_cert_dir, (void))                                                                     \
    X(int, X509_STORE_add_cert, (void *, struct czk_x509 *))                                                               \
    X(void *, SSL_CTX_get0_param, (struct czk_ssl_context *))                                                              \
    X(int, X509_VERIFY_PARAM_set_flags, (void *, unsigned long))                                                           \
    X(void, X509_STORE_set_check_issued, (void *, int (*)(void *, struct czk_x509 *, struct czk_x509 *)))                  \
    X(int, SSL_CTX_load_verify_locations, (struct czk_ssl_context *, const char *, const char *))                          \
    X(int, SSL_CTX_get_security_level, (struct czk_ssl_context *))                                                         \
    X(void *, SSL_get0_param, (struct czk_ssl *))                                                                          \
    X(int, X509_VERIFY_PARAM_set1, (void *, const void *))                                                                 \
    X(int, X509_VERIFY_PARAM_set1_host, (void *, const char *, size_t))                                                    \
    X(int, X509_VERIFY_PARAM_set1_ip_asc, (void *, const char *))                                                          \
    X(void, X509_VERIFY_PARAM_set_hostflags, (void *, unsigned))                                                           \
    X(void, X509_VERIFY_PARAM_set_auth_level, (void *, int))                                                               \
    X(void *, X509_STORE_CTX_new, (void))                                                                                  \
    X(void, X509_STORE_CTX_free, (void *))                                                                                 \
    X(int, X509_STORE_CTX_init, (void *, void *, struct czk_x509 *, void *))                                               \
    X(int, X509_STORE_CTX_set_default, (void *, const char *))                                                             \
    X(void *, X509_STORE_CTX_get0_param, (void *))                                                                         \
    X(void *, X509_STORE_CTX_get0_chain, (void *))                                                                         \
    X(void *, X509_STORE_CTX_get0_untrusted, (void *))                                                                     \
    X(int, X509_STORE_CTX_get_error, (void *))                                                                             \
    X(void *, X509_STORE_CTX_get0_store, (void *))                                                                         \
    X(void *, X509_STORE_get0_objects, (void *))                                                                           \
    X(struct czk_x509 *, X509_OBJECT_get0_X509, (const void *))                                                            \
    X(unsigned long, X509_VERIFY_PARAM_get_flags, (void *))                                                                \
    X(void, OPENSSL_sk_sort, (void *))                                                                                     \
    X(int, X509_cmp, (struct czk_x509 *, struct czk_x509 *))                                                               \
    X(const void *, X509_get0_notBefore, (struct czk_x509 *))                                                              \
    X(uint32_t, X509_get_extension_flags, (struct czk_x509 *))                                                             \
    X(int, X509_verify_cert, (void *))                                                                                     \
    X(int, X509_check_trust, (struct czk_x509 *, int, int))                                                                \
    X(int, X509_cmp_current_time, (const void *))                                                                          \
    X(void *, X509_get_ext_d2i, (struct czk_x509 *, int, int *, int *))                                                    \
    X(void, NAME_CONSTRAINTS_free, (void *))                                                                               \
    X(void *, GENERAL_NAME_get0_value, (const void *, int *))                                                              \
    X(const unsigned char *, ASN1_STRING_get0_data, (const void *))                                                        \
    X(int, ASN1_STRING_length, (const void *))                                                                             \
    X(const char *, OpenSSL_version, (int))                                                                                \
    X(void, EVP_PKEY_free, (struct czk_key *))                                                                             \
    X(struct czk_x509 *, d2i_X509_bio, (struct czk_bio *, void *))                                                         \
    X(struct czk_key *, d2i_PrivateKey_bio, (struct czk_bio *, void *))                                                    \
    X(struct czk_key *, d2i_PKCS8PrivateKey_bio, (struct czk_bio *, void *, void *, const char *))                         \
    X(struct czk_pkcs12 *, d2i_PKCS12_bio, (struct czk_bio *, void *))                                                     \
    X(struct czk_x509 *, PEM_read_bio_X509_AUX, (struct czk_bio *, void *, void *, const char *))                          \
    X(struct czk_key *, PEM_read_bio_PrivateKey, (struct czk_bio *, void *, void *, const char *))                         \
    X(int, PEM_write_bio_X509, (struct czk_bio *, struct czk_x509 *))                                                      \
    X(int, PEM_write_bio_PrivateKey, (struct czk_bio *, struct czk_key *, void *, void *, int, void *, void *))            \
    X(int, PKCS12_parse, (struct czk_pkcs12 *, const char *, struct czk_key **, struct czk_x509 **, void **))              \
    X(int, PKCS12_verify_mac, (struct czk_pkcs12 *, const char *, int))                                                    \
    X(void, PKCS12_free, (struct czk_pkcs12 *))                                                                            \
    X(int, ERR_set_mark, (void))                                                                                           \
    X(int, ERR_pop_to_mark, (void))                                                                                        \
    X(void, ERR_clear_error, (void))                                                                                       \
    X(unsigned long, ERR_peek_error, (void))                                                                               \
    X(const char *, ERR_reason_error_string, (unsigned long))                                                              \
    X(int, OPENSSL_init_ssl, (uint64_t, const void *))

// These are NULL with OpenSSL 1.1.
#define CZK_OPENSSL_3_FUNCTIONS(X)                                                                                         \
    X(int, SSL_CTX_set_default_verify_store, (struct czk_ssl_context *))                                                   \
    X(void *, OSSL_LIB_CTX_new, (void))                                                                                    \
    X(void *, OSSL_LIB_CTX_set0_default, (void *))                                                                         \
    X(void *, OSSL_PROVIDER_load, (void *, const char *))

struct czk_openssl {
    CZK_OPENSSL_FUNCTIONS(CZK_DECLARE)
    CZK_OPENSSL_3_FUNCTIONS(CZK_DECLARE_OPTIONAL)
};

// Fills the table from a loaded library. Returns the name of the first missing symbol, or NULL on success.
static inline const char *_Nullable czk_bind_openssl(void *_Nonnull library, struct czk_openssl *_Nonnull table) {
    void *symbol;
    CZK_OPENSSL_FUNCTIONS(CZK_BIND)
    CZK_OPENSSL_3_FUNCTIONS(CZK_BIND_OPTIONAL)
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

// MARK: MIT Kerberos

struct czk_gss_buffer {
    size_t length;
    const void *value;
};

struct czk_gss_oid {
    uint32_t length;
    const char *bytes;
};

struct czk_gss_oid_set {
    size_t count;
    const struct czk_gss_oid *elements;
};

struct czk_gss_setting {
    const char *key, *value;
};

struct czk_gss_settings {
    uint32_t count;
    const struct czk_gss_setting *elements;
};

// Names, credentials and contexts are opaque pointers. The first argument of a GSSAPI function receives a minor status.
#define CZK_GSS_ACQUIRE_PARAMETERS                                                                                         \
    (uint32_t *, void *, uint32_t, const struct czk_gss_oid_set *, int, const struct czk_gss_settings *, void **,          \
     void *, void *)
#define CZK_GSS_STORE_PARAMETERS                                                                                           \
    (uint32_t *, void *, int, const struct czk_gss_oid *, uint32_t, uint32_t, const struct czk_gss_settings *, void *,     \
     void *)

#define CZK_GSSAPI_FUNCTIONS(X)                                                                                            \
    X(uint32_t, gss_import_name, (uint32_t *, const struct czk_gss_buffer *, const struct czk_gss_oid *, void **))         \
    X(uint32_t, gss_display_name, (uint32_t *, void *, struct czk_gss_buffer *, void *))                                   \
    X(uint32_t, gss_release_name, (uint32_t *, void **))                                                                   \
    X(uint32_t, gss_acquire_cred_from, CZK_GSS_ACQUIRE_PARAMETERS)                                                         \
    X(uint32_t, gss_store_cred_into, CZK_GSS_STORE_PARAMETERS)                                                             \
    X(uint32_t, gss_inquire_cred, (uint32_t *, void *, void **, void *, void *, void *))                                   \
    X(uint32_t, gss_release_cred, (uint32_t *, void **))                                                                   \
    X(uint32_t, gss_init_sec_context,                                                                                      \
      (uint32_t *, void *, void **, void *, const struct czk_gss_oid *, uint32_t, uint32_t, void *,                        \
       const struct czk_gss_buffer *, void *, struct czk_gss_buffer *, uint32_t *, void *))                                \
    X(uint32_t, gss_delete_sec_context, (uint32_t *, void **, void *))                                                     \
    X(uint32_t, gss_wrap,                                                                                                  \
      (uint32_t *, void *, int, uint32_t, const struct czk_gss_buffer *, void *, struct czk_gss_buffer *))                 \
    X(uint32_t, gss_unwrap, (uint32_t *, void *, const struct czk_gss_buffer *, struct czk_gss_buffer *, void *, void *))  \
    X(uint32_t, gss_display_status, (uint32_t *, uint32_t, int, void *, uint32_t *, struct czk_gss_buffer *))              \
    X(uint32_t, gss_release_buffer, (uint32_t *, struct czk_gss_buffer *))                                                 \
    X(int32_t, krb5_init_context, (void **))                                                                               \
    X(int32_t, krb5_cc_resolve, (void *, const char *, void **))                                                           \
    X(int32_t, krb5_cc_destroy, (void *, void *))                                                                          \
    X(int32_t, krb5_kt_client_default, (void *, void **))                                                                  \
    X(int32_t, krb5_kt_get_name, (void *, void *, char *, unsigned))                                                       \
    X(int32_t, krb5_kt_close, (void *, void *))                                                                            \
    X(void, krb5_free_context, (void *))

struct czk_gssapi {
    CZK_GSSAPI_FUNCTIONS(CZK_DECLARE)
};

// Fills the table from a loaded library. Returns the name of the first missing symbol, or NULL on success.
static inline const char *_Nullable czk_bind_gssapi(void *_Nonnull library, struct czk_gssapi *_Nonnull table) {
    void *symbol;
    CZK_GSSAPI_FUNCTIONS(CZK_BIND)
    return NULL;
}

// The object identifier of the Kerberos mechanism, from RFC 1964.
static inline const struct czk_gss_oid *_Nonnull czk_gss_kerberos(void) {
    static const struct czk_gss_oid oid = {9, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"};
    return &oid;
}

// The type of a name such as `zookeeper/zk1@EXAMPLE.COM`.
static inline const struct czk_gss_oid *_Nonnull czk_gss_principal_name(void) {
    static const struct czk_gss_oid oid = {10, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01"};
    return &oid;
}

// The type of a name such as `zookeeper@zk1`.
static inline const struct czk_gss_oid *_Nonnull czk_gss_service_name(void) {
    static const struct czk_gss_oid oid = {10, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04"};
    return &oid;
}

enum { CZK_GSS_INITIATE = 1 };

// Acquires a client's Kerberos credential. If `cache` or `keytab` is NULL, it uses the default one.
static inline uint32_t czk_gss_acquire(uint32_t(*_Nonnull acquire) CZK_GSS_ACQUIRE_PARAMETERS, uint32_t *minor,
                                       void *name, const char *cache, const char *keytab, void **credential) {
    const struct czk_gss_setting elements[] = {{"ccache", cache}, {"client_keytab", keytab}};
    const struct czk_gss_settings settings = {!!cache + !!keytab, elements + !cache};
    const struct czk_gss_oid_set mechanisms = {1, czk_gss_kerberos()};
    return acquire(minor, name, UINT32_MAX, &mechanisms, CZK_GSS_INITIATE, settings.count ? &settings : NULL,
                   credential, NULL, NULL);
}

// Replaces the contents of `cache` with the tickets of a credential.
static inline uint32_t czk_gss_store(uint32_t(*_Nonnull store) CZK_GSS_STORE_PARAMETERS, uint32_t *minor,
                                     void *credential, const char *cache) {
    const struct czk_gss_setting element = {"ccache", cache};
    const struct czk_gss_settings settings = {1, &element};
    return store(minor, credential, CZK_GSS_INITIATE, czk_gss_kerberos(), 1, 0, &settings, NULL, NULL);
}

#endif
