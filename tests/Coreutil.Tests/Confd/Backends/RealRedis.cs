using System.Diagnostics;
using System.Net.Sockets;
using Coreutil.Confd.Backends;
using Coreutil.Core.Tls;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>The redis-server of PATH on a port of the loopback address. The test gives its commands over a Unix socket.</summary>
internal sealed class RealRedis : IAsyncDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("redis").FullName;
    private readonly Process _process;
    private RedisConnection? _admin;

    private RealRedis(string program, bool usesTls, string[] flags)
    {
        string[] ports = usesTls ? ["--port", "0", "--tls-port", $"{Port}"] : ["--port", $"{Port}"];
        string[] places = ["--bind", "127.0.0.1", "--unixsocket", Socket, "--dir", _directory, "--logfile", "log", "--save", ""];
        _process = Process.Start(program, [.. ports, .. places, .. flags]);
    }

    public int Port { get; } = FreePorts.Next();

    public string Address => $"127.0.0.1:{Port}";

    public string Socket => Path.Combine(_directory, "socket");

    public static async Task<RealRedis> StartAsync(bool usesTls = false, params string[] flags)
    {
        var redis = new RealRedis(PeerFiles.Command("redis-server"), usesTls, flags);
        for (var waited = Stopwatch.StartNew(); !await redis.TryConnectAsync(); await Task.Delay(10, Cancel))
        {
            Assert.False(redis._process.HasExited || waited.Elapsed > TimeSpan.FromMinutes(1), "redis-server does not start");
        }

        return redis;
    }

    public Task<object?> AskAsync(string command) => _admin!.AskAsync(Cancel, command.Split(' '));

    public async ValueTask DisposeAsync()
    {
        _admin?.Dispose();
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private async Task<bool> TryConnectAsync()
    {
        try
        {
            _admin = await RedisConnection.ConnectAsync(RedisAddress.Parse(Socket), new TlsFiles(TlsSettings.None, _ => { }), Cancel);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
