using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends;

/// <summary>The address of a redis server: the path of a socket, or host and port, and the number of the database.</summary>
internal sealed partial record RedisAddress(string Host, int Port, int Database, string? Path)
{
    private const int UsualPort = 6379;

    public bool UsesTls { get; init; }

    /// <summary>A byte string (<see cref="GoText"/>). Empty for the default user.</summary>
    public string User { get; init; } = "";

    /// <summary>The user, for a message.</summary>
    public string UserName => User.Length > 0 ? GoText.ToUtf16(User) : "default";

    /// <summary>A byte string. Empty for none.</summary>
    public string Password { get; init; } = "";

    /// <summary>Reads a path, or <c>[redis[s]://][[user:]password@]host[:port][/database]</c>.</summary>
    public static RedisAddress Parse(string node)
    {
        if (node.StartsWith('/'))
        {
            return new RedisAddress("", 0, 0, node);
        }

        var parts = Form().Match(node);
        string scheme = parts.Groups["scheme"].Value.ToUpperInvariant();
        int? port = NumberOf(parts.Groups["port"], UsualPort);
        int? database = NumberOf(parts.Groups["database"], 0);

        // The form of StackExchange.Redis. An @ in its password would make the rest of that password the host.
        bool hasOptions = node.Contains(",password=", StringComparison.OrdinalIgnoreCase);
        bool isReadable = parts.Success && !hasOptions;
        if (!isReadable || scheme is not ("" or "REDIS" or "REDISS") || port is null or > ushort.MaxValue || database is null)
        {
            throw new ConfdException($"{NodeAddress.NameByHost(node)} is not a redis address such as [[user:]password@]host:6379/0");
        }

        return new RedisAddress(parts.Groups["host"].Value.Trim('[', ']'), port.Value, database.Value, null)
        {
            UsesTls = scheme == "REDISS",
            User = Unescape(parts.Groups["user"].Value),
            Password = Unescape(parts.Groups["password"].Value),
        };
    }

    /// <summary>The place of the server, without the login.</summary>
    public override string ToString()
    {
        string host = Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]" : Host;
        return Path ?? string.Create(CultureInfo.InvariantCulture, $"{host}:{Port}");
    }

    private static int? NumberOf(Group digits, int usual)
    {
        if (!digits.Success)
        {
            return usual;
        }

        return int.TryParse(digits.ValueSpan, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : null;
    }

    private static string Unescape(string text) =>
        EscapedByte().Replace(GoText.FromUtf16(text), escape => $"{(char)Convert.ToByte(escape.Value[1..], 16)}");

    /// <summary>The login ends at the last @, because a password may have one. As for redis-cli, a single word is the password.</summary>
    [GeneratedRegex(
        @"^(?>(?<scheme>[a-zA-Z]+)://|)(?:(?:(?<user>[^:?]*):)?(?<password>[^?]*)@)?"
        + @"(?<host>\[[^\]@]+\]|[0-9a-fA-F:]+(?=:\d+(?:/|$))|[\w.-]+)(?::(?<port>\d+))?(?:/(?<database>\d+))?/*$")]
    private static partial Regex Form();

    [GeneratedRegex("%[0-9a-fA-F]{2}")]
    private static partial Regex EscapedByte();
}
