using System.Globalization;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using Coreutil.Core.Go;
using Coreutil.Core.Tls;

namespace Coreutil.Confd.Backends;

/// <summary>A connection with redis's protocol (RESP 2). Texts are byte strings. A reply is a string, a long, an array of replies, or null.</summary>
internal sealed class RedisConnection : IDisposable
{
    private readonly Stream _stream;
    private readonly byte[] _buffer = new byte[16384];
    private int _at;
    private int _end;
    private bool _hasAnswered;

    private RedisConnection(Stream stream, RedisAddress address) => (_stream, Address) = (stream, address);

    public RedisAddress Address { get; }

    /// <summary>Called after each data packet from the server.</summary>
    public Action Heard { get; set; } = () => { };

    /// <summary>Connects, logs in and selects the database.</summary>
    public static async Task<RedisConnection> ConnectAsync(RedisAddress address, TlsFiles tls, CancellationToken cancel)
    {
        var plain = await OpenAsync(address, cancel);
        var connection = new RedisConnection(address.UsesTls ? await SecureAsync(plain, address, tls, cancel) : plain, address);
        try
        {
            await connection.LogInAsync(address, cancel);
            if (address.Database != 0)
            {
                await connection.AskAsync(cancel, "SELECT", address.Database.ToString(CultureInfo.InvariantCulture));
            }

            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    public async Task<object?> AskAsync(CancellationToken cancel, params string[] words)
    {
        try
        {
            await SendAsync(cancel, words);
            return await ReadAsync(cancel);
        }
        catch (IOException closed) when (!_hasAnswered)
        {
            // Redis closes the connection without a reason in both cases.
            string need = _stream is SslStream ? "a client certificate that it trusts" : "TLS";
            throw new IOException($"{closed.GetBaseException().Message} (if this repeats, the server may need {need})");
        }
    }

    public async Task SendAsync(CancellationToken cancel, params string[] words)
    {
        var text = new StringBuilder().Append(CultureInfo.InvariantCulture, $"*{words.Length}\r\n");
        foreach (string word in words)
        {
            text.Append(CultureInfo.InvariantCulture, $"${word.Length}\r\n").Append(word).Append("\r\n");
        }

        await _stream.WriteAsync(GoText.ToBytes(text.ToString()), cancel);
    }

    /// <exception cref="RedisException">The server refused.</exception>
    public async Task<object?> ReadAsync(CancellationToken cancel)
    {
        string line = await ReadLineAsync(cancel);
        string rest = line.Length > 0 ? line[1..] : "";
        switch (line.Length > 0 ? line[0] : ' ')
        {
            case '+':
                return rest;
            case '-':
                throw new RedisException(GoText.ToUtf16(rest));
            case ':':
                return Number(rest);
            case '$':
                return Number(rest) is >= 0 and var length ? await ReadTextAsync(length, cancel) : null;
            case '*':
                if (Number(rest) is not (>= 0 and var count))
                {
                    return null;
                }

                var items = new List<object?>();
                for (long i = 0; i < count; i++)
                {
                    items.Add(await ReadAsync(cancel));
                }

                return items.ToArray();
            default:
                throw new RedisException("the answer does not follow redis's protocol");
        }
    }

    public void Dispose() => _stream.Dispose();

    private static async Task<Stream> OpenAsync(RedisAddress address, CancellationToken cancel)
    {
        var socket = address.Path is not null
            ? new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified)
            : new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await (address.Path is { } path
                ? socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancel)
                : socket.ConnectAsync(address.Host, address.Port, cancel));
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>A port without TLS takes the handshake for the start of a command, and may wait for its end.</summary>
    private static async Task<Stream> SecureAsync(Stream plain, RedisAddress address, TlsFiles tls, CancellationToken cancel)
    {
        try
        {
            return await tls.ConnectAsync(plain, address.Host, cancel);
        }
        catch (OperationCanceledException)
        {
            var cause = new RedisException($"{address}: no answer to the TLS handshake (if this repeats, the port may not use TLS)");
            throw new OperationCanceledException(cause.Message, cause, cancel);
        }
        catch (Exception failure) when (failure is IOException or AuthenticationException)
        {
            throw new IOException($"the TLS handshake failed: {failure.GetBaseException().Message}");
        }
    }

    private static long Number(string text) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number) ? number : throw new RedisException("the answer does not follow redis's protocol");

    private async Task LogInAsync(RedisAddress address, CancellationToken cancel)
    {
        // Before version 6, redis has only the default user and takes no name.
        bool isDefaultUser = address.User is "" or "default";
        if (isDefaultUser && address.Password.Length == 0)
        {
            return;
        }

        try
        {
            string[] login = isDefaultUser ? [address.Password] : [address.User, address.Password];
            await AskAsync(cancel, ["AUTH", .. login]);
        }
        catch (RedisException refusal) when (!refusal.Message.StartsWith("ERR max number of clients", StringComparison.Ordinal))
        {
            // A server that does not know the command repeats its arguments, and so the password.
            string reason = refusal.Message.Split(", with args")[0];
            throw new RedisException($"{address} refuses the login of the user {address.UserName}: {reason}") { IsLoginRefused = true };
        }
    }

    private async Task<string> ReadTextAsync(long length, CancellationToken cancel)
    {
        var text = new StringBuilder();
        for (long i = 0; i < length; i++)
        {
            text.Append((char)await ReadByteAsync(cancel));
        }

        await ReadLineAsync(cancel);
        return text.ToString();
    }

    private async Task<string> ReadLineAsync(CancellationToken cancel)
    {
        var line = new StringBuilder();
        byte next;
        while ((next = await ReadByteAsync(cancel)) != '\n')
        {
            line.Append((char)next);
        }

        return line.ToString().TrimEnd('\r');
    }

    private async ValueTask<byte> ReadByteAsync(CancellationToken cancel)
    {
        if (_at == _end)
        {
            _at = 0;
            _end = await _stream.ReadAsync(_buffer, cancel);
            if (_end == 0)
            {
                throw new IOException("the server closed the connection");
            }

            _hasAnswered = true;
            Heard();
        }

        return _buffer[_at++];
    }
}

/// <summary>An error with the server's own text.</summary>
internal sealed class RedisException(string message, Exception? inner = null) : Exception(message, inner)
{
    public const string NoPermission = "NOPERM";

    public bool IsLoginRefused { get; init; }

    /// <summary>The first word, which names the kind of a server's error.</summary>
    public string Code => Message.Split(' ')[0];
}
