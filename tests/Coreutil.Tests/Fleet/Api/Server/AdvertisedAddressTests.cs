using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Fleet.Api.Server;

// Other machines send requests for status, journal and restart to this address. Without it fleetctl needs ssh.
public sealed class AdvertisedAddressTests
{
    [Theory]
    [InlineData("unix:///a.sock", null, null)]
    [InlineData("unix:///a.sock http://0.0.0.0:8080", null, "http://10.0.0.1:8080")]
    [InlineData("http://[::]:8080", null, "http://10.0.0.1:8080")]
    [InlineData("http://10.0.0.2:8080 http://10.0.0.3:8080", null, "http://10.0.0.2:8080")]
    [InlineData("http://10.0.0.2:8080", "https://fleet.example.com:8443/x", "https://fleet.example.com:8443")]
    [InlineData("http://127.0.0.1:8080", null, null)]
    [InlineData("http://127.0.0.1:8080 http://10.0.0.2:8081", null, "http://10.0.0.2:8081")]
    [InlineData("http://10.0.0.2:8080?readonly=true http://10.0.0.2:8081?insecure=true", null, "http://10.0.0.2:8081")]
    [InlineData("http://10.0.0.2:8080?readonly=true", null, "http://10.0.0.2:8080")]
    public void The_address_of_the_API_is_advertised_to_other_machines(string listen, string? advertised, string? address)
    {
        var config = new FleetConfig
        {
            Listen = [.. listen.Split(' ').Select(text => new Uri(text))],
            AdvertiseApi = advertised is null ? null : new(advertised),
        };

        Assert.Equal(address, AdvertisedAddress.Of(config, "10.0.0.1"));
    }

    [Theory]
    [InlineData("", "http")]
    [InlineData("fleet-tls", "https")]
    public async Task A_socket_from_the_service_manager_is_advertised_too(string name, string scheme)
    {
        using var listener = new TcpListener(IPAddress.Any, 0);
        listener.Start();
        int port = ((IPEndPoint)listener.LocalEndpoint).Port;

        string? address = AdvertisedAddress.Of(new() { ListenDescriptors = [((int)listener.Server.Handle, name)] }, "10.0.0.1");

        Assert.Equal($"{scheme}://10.0.0.1:{port}", address);
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, port, TestContext.Current.CancellationToken);
    }
}
