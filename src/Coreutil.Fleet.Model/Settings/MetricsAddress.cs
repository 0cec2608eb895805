using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Go;

namespace Coreutil.Fleet.Settings;

/// <summary>Reads the ADDRESS:PORT of <c>metrics_listen</c>. As in Prometheus' own flags, a port alone means every address.</summary>
public static class MetricsAddress
{
    /// <param name="text">The text that a user has typed.</param>
    /// <param name="endpoint">The result. Its <see cref="IPEndPoint.ToString"/> gives a text with the same meaning.</param>
    /// <param name="refusal">Quotes the text, and says what to write instead.</param>
    public static bool TryParse(string text, [NotNullWhen(true)] out IPEndPoint? endpoint, [NotNullWhen(false)] out string? refusal)
    {
        string? advice = Read(text.Trim(), out endpoint);
        refusal = advice is null ? null : $"{GoQuote.Quote(text)} is not ADDRESS:PORT, such as 10.0.0.1:9101: {advice}";
        return advice is null;
    }

    private static string? Read(string text, out IPEndPoint? endpoint)
    {
        endpoint = null;
        if (text.Contains('/', StringComparison.Ordinal))
        {
            return "leave out the scheme and the path";
        }

        int colon = text.LastIndexOf(':');
        if (colon < 0 || text.EndsWith(']'))
        {
            return "write both, with a colon between them";
        }

        if (!ushort.TryParse(text[(colon + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) || port == 0)
        {
            return "the port is a number from 1 to 65535, and nothing may follow it";
        }

        if (ReadHost(text[..colon]) is not { } address)
        {
            return "write an IP address of this machine, in brackets for IPv6, or 0.0.0.0 for every one";
        }

        endpoint = new(address, port);
        return null;
    }

    private static IPAddress? ReadHost(string host)
    {
        if (host is "" or "localhost")
        {
            return host == "" ? IPAddress.Any : IPAddress.Loopback;
        }

        if (!IPAddress.TryParse(host, out var address))
        {
            return null;
        }

        // .NET also reads "10.1" and "010.0.0.1", as addresses that the user has hardly meant.
        bool isPlain = address.AddressFamily == AddressFamily.InterNetworkV6 ? host is ['[', .., ']'] : address.ToString() == host;
        return isPlain ? address : null;
    }
}
