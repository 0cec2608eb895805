using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Server;

/// <summary>A single member that a test starts several times at the same address, with its data in a temporary directory.</summary>
internal sealed class LoneMember : IAsyncDisposable
{
    private readonly EtcdHttpClient _http;
    private EtcdServer? _server;

    public LoneMember() => _http = new(new() { Endpoints = [Url], EndpointTimeout = TimeSpan.Zero });

    public Uri Url { get; } = new($"http://127.0.0.1:{FreePorts.Next()}");

    public string Root { get; } = Directory.CreateTempSubdirectory("etcd-lone-").FullName;

    public string Data => $"{Root}/data";

    /// <summary>The log of the last start.</summary>
    public RecordedLog Log { get; private set; } = new();

    public EtcdConfig Config => new()
    {
        DataDirectory = Data,
        ListenClientUrls = [Url],
        AdvertiseClientUrls = [Url],
        ListenPeerUrls = [],
        HeartbeatInterval = TimeSpan.FromMilliseconds(10),
        PasswordCost = 4,
    };

    public KeysApi Keys => new(_http);

    public MembersApi Members => new(_http);

    /// <summary>Stops the member first if it runs.</summary>
    public async Task StartAsync(EtcdConfig? config = null)
    {
        await StopAsync();
        Log = new();
        _server = await EtcdServer.StartAsync(config ?? Config, Log, TimeProvider.System, CancellationToken.None);
    }

    public async Task StopAsync()
    {
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        _server = null;
    }

    public Task SetAsync(string key, string value = "v") => Keys.SetAsync(key, value, new(), CancellationToken.None);

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _http.Dispose();
        Directory.Delete(Root, recursive: true);
    }
}
