using System.Net;
using System.Net.Sockets;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>After a boot, visitors pile up until the ingress has its first table. Each of them takes an open file.</summary>
public sealed class OpenFilesTests : IDisposable
{
    private const int SoftLimit = 300;
    private const int Visitors = 400;

    private readonly TemporaryDirectory _directory = new();
    private readonly List<TcpClient> _visitors = [];
    private readonly ProxyCommands _proxy;

    public OpenFilesTests() => _proxy = new(_directory.Path, FreePorts.Next(), ["localhost"]);

    public void Dispose()
    {
        _visitors.ForEach(visitor => visitor.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public async Task The_ingress_serves_more_visitors_than_its_soft_limit_allows()
    {
        await using var ingress = await StartAsync(hardLimit: 1000);
        await CrowdAsync();

        await SendTableAsync();

        Assert.DoesNotContain(_visitors, IsClosed);
        Assert.Equal("404", await VisitAsync());
    }

    [Fact]
    public async Task At_its_hard_limit_the_ingress_refuses_visitors_and_still_gets_its_table()
    {
        await using var ingress = await StartAsync(hardLimit: SoftLimit);
        await CrowdAsync();

        await SendTableAsync();

        await ingress.UntilAsync(() => Task.FromResult(_visitors.Exists(IsClosed)), TimeSpan.FromSeconds(30), "nobody is refused");
        _visitors.ForEach(visitor => visitor.Dispose());
        await ingress.UntilAsync(async () => await VisitAsync() == "404", TimeSpan.FromSeconds(30), "the ingress does not recover");
    }

    private static bool IsClosed(TcpClient visitor) => visitor.Client.Poll(0, SelectMode.SelectRead);

    private async Task<Daemon> StartAsync(int hardLimit)
    {
        await Published.ShellAsync($"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout {_proxy.Pem} -out {_proxy.Pem}");
        string[] command = _proxy.Ingress(Published.Binary);
        return await Daemon.StartAsync("prlimit", [$"--nofile={SoftLimit}:{hardLimit}", .. command], AnswersAsync);

        async Task<bool> AnswersAsync() =>
            (await Published.RunAsync("curl", [$"127.0.0.1:{command[^2]}/.well-known/fleet/ready"])).ExitCode == 0;
    }

    private async Task CrowdAsync()
    {
        while (_visitors.Count < Visitors)
        {
            _visitors.Add(new());
            await _visitors[^1].ConnectAsync(IPAddress.Loopback, _proxy.Port);
            await Task.Delay(5);
        }
    }

    private async Task SendTableAsync() => Assert.True(await Task.Run(_proxy.TrySendTable).WaitAsync(TimeSpan.FromSeconds(30)));

    /// <summary>Returns the status for a host without a route, which needs a handshake but no instance.</summary>
    private async Task<string> VisitAsync()
    {
        string[] options = ["--cacert", _proxy.Pem, "-H", "Host: other", "-o", "/dev/null", "-w", "%{http_code}"];
        return (await Published.RunAsync("curl", [.. options, $"https://localhost:{_proxy.Port}/"])).Output;
    }
}
