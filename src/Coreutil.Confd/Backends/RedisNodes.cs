using System.Collections.Immutable;
using System.Net.Sockets;
using System.Security.Authentication;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;
using Coreutil.Core.Tls;

namespace Coreutil.Confd.Backends;

/// <summary>The redis servers of a backend, each with its login and its choice of TLS.</summary>
internal sealed class RedisNodes
{
    private readonly ImmutableArray<RedisAddress> _addresses;
    private readonly TlsFiles _tls;
    private readonly Action<string> _warn;

    /// <summary>The passwords to try for the default user if a server refuses the user of the settings.</summary>
    private readonly ImmutableArray<string> _fallbackPasswords = [];

    private int _hasWarned;

    /// <param name="settings">Their login counts for each node whose address has none.</param>
    /// <param name="nodes">The addresses, in the order in which they are tried.</param>
    /// <param name="onUnusableFiles">Called if the TLS files have changed and cannot be used.</param>
    /// <param name="warn">Called once if the default user takes the place of the named one.</param>
    public RedisNodes(ConfdSettings settings, ImmutableArray<string> nodes, Action<string> onUnusableFiles, Action<string> warn)
    {
        var files = TlsFilesOf(settings);

        // The message must not show the setting, because it may be the password that it is without a certificate.
        if (!files.IsEmpty && !File.Exists(files.KeyFile))
        {
            throw new ConfdException("with client-cert, client-key must name the file of its key: give a password with -password");
        }

        bool asksForTls = files != TlsSettings.None || settings.Scheme == "https";
        string user = GoText.FromUtf16(settings.Username ?? "");
        string password = GoText.FromUtf16(PasswordOf(settings));
        _addresses =
        [
            .. nodes.Select(RedisAddress.Parse).Select(address => address with
            {
                // Redis has no TLS on its Unix socket.
                UsesTls = address.UsesTls || (asksForTls && address.Path is null),
                User = address.User.Length > 0 ? address.User : user,
                Password = address.Password.Length > 0 ? address.Password : password,
            }),
        ];
        _tls = new TlsFiles(files, onUnusableFiles);
        _warn = warn;

        // Upstream confd ignores -username, so a call in its form may name a user that the server never had.
        if (!settings.IsForkForm && user.Length > 0 && nodes.All(node => RedisAddress.Parse(node) is { User: "", Password: "" }))
        {
            string[] passwords = [password, GoText.FromUtf16(PasswordOf(settings with { Password = null }))];
            _fallbackPasswords = [.. passwords.Distinct()];
        }
    }

    /// <summary>Connects to the first server that can be reached, and logs in.</summary>
    /// <exception cref="IOException">No server can be reached.</exception>
    /// <exception cref="RedisException">A server refused the login or the database.</exception>
    public async Task<RedisConnection> ConnectAsync(CancellationToken cancel)
    {
        var failures = new List<string>();
        foreach (var address in _addresses)
        {
            try
            {
                return await LogInAsync(address, cancel);
            }
            catch (Exception failure) when (failure is SocketException or IOException or AuthenticationException)
            {
                failures.Add($"{address}: {failure.GetBaseException().Message}");
            }
        }

        throw new IOException(failures.Count > 0 ? string.Join("; ", failures) : "no node");
    }

    private async Task<RedisConnection> LogInAsync(RedisAddress address, CancellationToken cancel)
    {
        try
        {
            return await RedisConnection.ConnectAsync(address, _tls, cancel);
        }
        catch (RedisException refusal) when (refusal.IsLoginRefused)
        {
            foreach (string password in _fallbackPasswords)
            {
                if (await TryLogInAsync(address with { User = "", Password = password }, cancel) is { } connection)
                {
                    WarnOnce($"redis: {address} refuses the user {address.UserName}, so confd reads as the default user: "
                        + "correct the login, or remove -username");
                    return connection;
                }
            }

            throw;
        }
    }

    /// <summary>Without a password, only a command shows whether the server wants one.</summary>
    private async Task<RedisConnection?> TryLogInAsync(RedisAddress address, CancellationToken cancel)
    {
        RedisConnection? untested = null;
        try
        {
            var connection = await RedisConnection.ConnectAsync(address, _tls, cancel);
            untested = connection;
            await connection.AskAsync(cancel, "SCAN", "0");
            untested = null;
            return connection;
        }
        catch (RedisException)
        {
            return null;
        }
        finally
        {
            untested?.Dispose();
        }
    }

    private void WarnOnce(string warning)
    {
        if (Interlocked.Exchange(ref _hasWarned, 1) == 0)
        {
            _warn(warning);
        }
    }

    private static TlsSettings TlsFilesOf(ConfdSettings settings)
    {
        var files = TlsSettings.None with { TrustedCaFile = settings.CertificateAuthorities ?? "" };
        return settings.ClientCertificate is { Length: > 0 } certificate
            ? files with { CertificateFile = certificate, KeyFile = settings.ClientKey ?? "" }
            : files;
    }

    /// <summary>Upstream confd takes the password from -client-key. Beside a certificate, that setting is its key.</summary>
    private static string PasswordOf(ConfdSettings settings)
    {
        if (settings.Password is { Length: > 0 } password)
        {
            return password;
        }

        return string.IsNullOrEmpty(settings.ClientCertificate) ? settings.ClientKey ?? "" : "";
    }
}
