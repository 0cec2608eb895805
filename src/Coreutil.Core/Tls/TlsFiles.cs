using System.Collections.Immutable;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Files;

namespace Coreutil.Core.Tls;

/// <summary>The files that a program needs for TLS. They may change while it runs.</summary>
/// <param name="TrustedCaFile">Empty for the system's authorities.</param>
public sealed record TlsSettings(string CertificateFile, string KeyFile, string TrustedCaFile, bool RequiresClientCertificate)
{
    public static TlsSettings None { get; } = new("", "", "", false);

    /// <summary>Judges the clients of a server. Null: the authorities decide.</summary>
    public KeyFilter? Clients { get; init; }

    /// <summary>Judges the servers of a client. Null: the authorities decide.</summary>
    public KeyFilter? Servers { get; init; }

    /// <summary>
    /// A client begins no handshake before this task has ended, because <see cref="Servers"/> is not up to date until then.
    /// </summary>
    public Task Ready { get; init; } = Task.CompletedTask;

    public TlsRestrictions Restrictions { get; init; } = new();

    /// <summary>The files for the connections that a server opens itself. Null: those of its ports.</summary>
    public (string Certificate, string Key)? ClientFiles { get; init; }

    public bool IsEmpty => CertificateFile.Length == 0 && KeyFile.Length == 0;

    public TlsSettings AsClient() =>
        ClientFiles is var (certificate, key) ? this with { CertificateFile = certificate, KeyFile = key } : this;
}

/// <summary>The TLS files cannot be used. The message names the files and the reason.</summary>
public sealed class TlsFilesException(string message, Exception inner) : Exception(message, inner);

/// <summary>
/// Provides the TLS options for handshakes of servers and clients. Each handshake reads the files, so renewed certificates and new authorities take effect with
/// the next connection. The contents are compared and not the times, because a renewal may change only a link in the path. If new files do not match, for
/// example because the certificate was renewed before its key, the old ones stay in use.
/// </summary>
public sealed class TlsFiles
{
    private readonly TlsSettings _settings;
    private readonly Action<string> _onFailure;
    private readonly CipherSuitesPolicy? _cipherSuites;
    private readonly Lock _lock = new();
    private ImmutableArray<string> _texts;
    private Identity _identity;
    private string? _failure;

    /// <param name="onFailure">Called if changed files cannot be used.</param>
    /// <exception cref="TlsFilesException">The files cannot be used now.</exception>
    public TlsFiles(TlsSettings settings, Action<string> onFailure)
    {
        (_settings, _onFailure) = (settings, onFailure);
        _cipherSuites = settings.Restrictions.CreatePolicy();
        (_texts, _identity) = Read([], null);
    }

    /// <inheritdoc cref="TlsSettings.Clients"/>
    public KeyFilter? Clients => _settings.Clients;

    /// <summary>The options for a server's next handshake.</summary>
    /// <param name="onRefusal">Called with the reason if the client's certificate is refused.</param>
    /// <param name="onJudged">Called with the client's key if <see cref="Clients"/> has judged it.</param>
    public SslServerAuthenticationOptions ForServer(Action<string> onRefusal, Action<ShownKey>? onJudged = null)
    {
        var (own, authorities, revoked) = Current();
        var options = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = own,
            ClientCertificateRequired = _settings.RequiresClientCertificate,
            EnabledSslProtocols = _settings.Restrictions.Versions,
            CipherSuitesPolicy = _cipherSuites,

            // A resumed session does not show its chain again.
            AllowTlsResume = revoked is null,
        };
        if (_settings.RequiresClientCertificate)
        {
            options.CertificateChainPolicy = authorities.Policy();
            options.RemoteCertificateValidationCallback = (_, shown, chain, errors) =>
            {
                string? refusal = authorities.Refuse(shown, chain, errors);
                if (Clients is not null)
                {
                    var key = ShownKey.Of(shown, chain, errors, refusal);
                    refusal = Clients.RefuseHandshake(key);
                    onJudged?.Invoke(key);
                }

                refusal ??= RefuseRestricted(shown, chain, revoked);
                if (refusal is not null)
                {
                    onRefusal(refusal);
                }

                return refusal is null;
            };
        }

        return options;
    }

    /// <summary>Secures the client's side of a connection. Disposing the result also closes <paramref name="plain"/>.</summary>
    /// <exception cref="AuthenticationException">One side refused the other.</exception>
    public async Task<SslStream> ConnectAsync(Stream plain, string host, CancellationToken cancel, bool isHttp2 = false)
    {
        var (own, authorities, revoked) = Current();
        var filter = _settings.Servers;
        string? refusal = null;
        ShownKey? key = null;
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = host,
            EnabledSslProtocols = _settings.Restrictions.Versions,
            CipherSuitesPolicy = _cipherSuites,
            ApplicationProtocols = isHttp2 ? [SslApplicationProtocol.Http2] : null,
            ClientCertificateContext = own,
            CertificateChainPolicy = authorities.Policy(),
            RemoteCertificateValidationCallback = (_, shown, chain, errors) =>
            {
                refusal = authorities.Refuse(shown, chain, errors);
                if (filter is not null)
                {
                    key = ShownKey.Of(shown, chain, errors, refusal) with { CalledHost = host };
                    refusal = filter.RefuseHandshake(key);
                }

                refusal ??= RefuseRestricted(shown, chain, revoked);
                return refusal is null;
            },

            // A resumed session would keep the certificates of the first session.
            AllowTlsResume = false,
        };
        var secure = new WatchedStream(plain);
        try
        {
            await _settings.Ready.WaitAsync(cancel);
            await secure.AuthenticateAsClientAsync(options, cancel);
            if (filter is not null)
            {
                secure.WatchBy(filter, key!);
            }

            return secure;
        }
        catch (AuthenticationException) when (refusal is not null)
        {
            await secure.DisposeAsync();
            throw new AuthenticationException(refusal);
        }
        catch
        {
            await secure.DisposeAsync();
            throw;
        }
    }

    private string? RefuseRestricted(X509Certificate? shown, X509Chain? chain, RevocationList? revoked)
    {
        if (shown is X509Certificate2 certificate)
        {
            return revoked?.Refuse(certificate, chain) ?? _settings.Restrictions.RefuseName(certificate);
        }

        return _settings.Restrictions.JudgesCertificates ? "no certificate was shown" : null;
    }

    private Identity Current()
    {
        lock (_lock)
        {
            try
            {
                (_texts, _identity) = Read(_texts, _identity);
                _failure = null;
            }
            catch (TlsFilesException failure)
            {
                // Every handshake sees the same failure. Report it once.
                if (failure.Message != _failure)
                {
                    _failure = failure.Message;
                    _onFailure(failure.Message);
                }
            }

            return _identity;
        }
    }

    /// <summary>Reads the files. If their contents have not changed, the previous identity is kept.</summary>
    private (ImmutableArray<string> Texts, Identity Identity) Read(ImmutableArray<string> before, Identity? identity)
    {
        string revocations = _settings.Restrictions.RevocationFile;
        try
        {
            ImmutableArray<string> texts =
            [
                _settings.IsEmpty ? "" : TextFile.Read(_settings.CertificateFile).Text,
                _settings.IsEmpty ? "" : TextFile.Read(_settings.KeyFile).Text,
                _settings.TrustedCaFile.Length == 0 ? "" : TextFile.Read(_settings.TrustedCaFile).Text,
                revocations.Length == 0 ? "" : RevocationList.ReadAsPem(revocations),
            ];
            return identity is not null && texts.SequenceEqual(before, StringComparer.Ordinal)
                ? (before, identity)
                : (texts, new(
                    _settings.IsEmpty ? null : OwnCertificate.Read(texts[0], texts[1], isRenewal: identity is not null),
                    _settings.TrustedCaFile.Length == 0 ? TrustedAuthorities.OfSystem : new(texts[2]),
                    revocations.Length == 0 ? null : new RevocationList(texts[3])));
        }
        catch (Exception failure) when (failure is CryptographicException or IOException or UnauthorizedAccessException or ArgumentException)
        {
            string[] files =
            [
                .. _settings.IsEmpty ? (string[])[] : [$"the certificate {_settings.CertificateFile} with the key {_settings.KeyFile}"],
                .. _settings.TrustedCaFile.Length == 0 ? (string[])[] : [$"the authorities {_settings.TrustedCaFile}"],
                .. revocations.Length == 0 ? (string[])[] : [$"the revocation list {revocations}"],
            ];
            throw new TlsFilesException($"cannot use {string.Join(" and ", files)}: {failure.Reason()}", failure);
        }
    }

    /// <param name="Own">This program's certificate. Null for a client without one.</param>
    private sealed record Identity(SslStreamCertificateContext? Own, TrustedAuthorities Authorities, RevocationList? Revoked);
}
