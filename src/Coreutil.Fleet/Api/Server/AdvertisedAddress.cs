using System.Net;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Finds the address where other machines reach the API of this machine. It is the configured address, or else that of a TCP listener.</summary>
internal static class AdvertisedAddress
{
    /// <param name="config">The listeners and sockets of this machine.</param>
    /// <param name="publicIp">The address of this machine, or an empty string.</param>
    /// <returns>Null if the API cannot be reached from other machines.</returns>
    public static string? Of(FleetConfig config, string publicIp)
    {
        if (config.AdvertiseApi is { } given)
        {
            return given.GetLeftPart(UriPartial.Authority);
        }

        // Prefer a listener that allows changes. A read-only listener serves status and journal, but no restart.
        return Passed(config).Concat(Configured(config)).OrderBy(listener => listener.IsReadOnly).Select(listener => AddressOf(listener.Url, publicIp)).FirstOrDefault(address => address is not null);
    }

    private static IEnumerable<(Uri Url, bool IsReadOnly)> Passed(FleetConfig config) =>
        from socket in PassedSocket.Of(config)
        let address = socket.Address
        where address is not null
        select (new Uri($"{(socket.IsTls ? "https" : "http")}://{address}"), socket.IsReadOnly);

    private static IEnumerable<(Uri Url, bool IsReadOnly)> Configured(FleetConfig config) =>
        config.Listen.Where(address => address.Scheme != "unix").Select(address => (address, ListenOptionsText.TryRead(address, out var options) && options.IsReadOnly));

    private static string? AddressOf(Uri url, string publicIp)
    {
        bool isEverywhere = url.Host is "0.0.0.0" or "[::]";
        bool isLocal = url.IsLoopback && !(IPAddress.TryParse(publicIp, out var own) && IPAddress.IsLoopback(own));
        string host = isEverywhere ? publicIp : url.Host;
        return isLocal || host.Length == 0 ? null : new UriBuilder(url.Scheme, host, url.Port).Uri.GetLeftPart(UriPartial.Authority);
    }
}
