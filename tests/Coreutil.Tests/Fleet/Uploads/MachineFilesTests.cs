using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Uploads;

// docs/reference/fetch.md: the members keep the uploads. No machine of these tests answers.
public sealed class MachineFilesTests : IDisposable
{
    private static readonly string _sum = Convert.ToHexStringLower(SHA256.HashData("v1"u8));
    private static readonly RegistryKeys _paths = new("/fleet");

    private readonly string _root = Directory.CreateTempSubdirectory("uploads-").FullName;
    private readonly Socket _closed = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly SteppedTime _time = new();
    private readonly FakeKeys _keys;

    public MachineFilesTests()
    {
        _keys = new(_time);
        _closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _closed.Dispose();
        Directory.Delete(_root, recursive: true);
    }

    [Theory]
    [InlineData(true, "^$")]
    [InlineData(false, "^2 of the 2 members")]
    public async Task The_majority_counts_each_member_once_and_no_worker(bool isOtherWorker, string refusal)
    {
        using var files = await StartAsync(HostOf("a", isWorker: false), HostOf("b", isOtherWorker));
        await UploadAsync(files);

        var failure = await Record.ExceptionAsync(() => files.Cluster.ReplicateAsync(_sum, Cancel).Soon());

        Assert.Matches(refusal, failure?.Message ?? "");
    }

    [Fact]
    public async Task A_worker_keeps_no_upload()
    {
        using var files = await StartAsync(HostOf("a", isWorker: true), HostOf("b", isWorker: false));

        await Assert.ThrowsAsync<UploadException>(() => UploadAsync(files));
    }

    [Fact]
    public async Task A_member_watches_its_uploads_its_disk_and_the_unit_files()
    {
        using var files = await StartAsync(HostOf("a", isWorker: false));
        string unit = RegistryJson.WriteUnit(new("00", $"[X-Fleet]\nFetch=cluster:app sha256:{_sum}\n"));
        await _keys.SetAsync($"{_paths.Units}/00", unit, new(), Cancel);

        Task[] loops = [.. files.Loops.Select(loop => loop(Cancel))];

        await _time.UntilAwaitedAsync(DiskSpace.Interval);
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(2));
        Assert.DoesNotContain(loops, loop => loop.IsCompleted);
    }

    private static Task UploadAsync(MachineFiles files) =>
        files.Cluster.UploadAsync(_sum, new MemoryStream([.. "v1"u8]), 2, Cancel).Soon();

    /// <summary>A machine's API has the third port after its first one.</summary>
    private Host HostOf(string id, bool isWorker) =>
        new(id, "127.0.0.1", ((IPEndPoint)_closed.LocalEndPoint!).Port - 3, Key: $"key{id}", isWorker);

    /// <summary>Starts the first host.</summary>
    private async Task<MachineFiles> StartAsync(params Host[] hosts)
    {
        foreach (var host in hosts)
        {
            await _keys.SetAsync(_paths.RosterEntry(host.Id, host.IsWorker), Roster.WriteHost(host), new(), Cancel);
        }

        var roster = new RosterWatch(new("/fleet", hosts[0], IsClosed: true, Members: []));
        _ = roster.RunAsync(_keys, http: null!, _paths, _time, Cancel);
        var config = new FleetConfig { StateDirectory = _root, EtcdKeyPrefix = "/fleet" };
        return new(config, roster, new() { Endpoints = [] }, _keys, _time, NullLogger.Instance, Cancel);
    }
}
