using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Uploads;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Fetching.Uploads;

/// <summary>Puts together the parts of one fleetd that work with uploads.</summary>
public sealed class MachineFiles : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(5);

    private readonly RosterWatch? _roster;
    private readonly HttpClient _http;
    private readonly TimeProvider _time;
    private readonly FileCare? _care;

    /// <param name="tls">The certificate of this machine.</param>
    /// <param name="ended">Cancelled when fleetd ends.</param>
    public MachineFiles(
        FleetConfig config, RosterWatch? roster, EtcdClientOptions tls, IKeysApi keys, TimeProvider time, ILogger log,
        CancellationToken ended)
    {
        var handler = EtcdTls.CreateHandler(tls with { Servers = roster?.Members });
        handler.AllowAutoRedirect = false;
        handler.ConnectTimeout = _patience;
        handler.Expect100ContinueTimeout = FileRequests.ConsentPatience;
        (_roster, _time, _http) = (roster, time, new(handler) { Timeout = Timeout.InfiniteTimeSpan });
        if (roster is { Own.IsWorker: false })
        {
            var paths = new RegistryKeys(config.EtcdKeyPrefix);
            var store = new FileStore(config.StateDirectory, time) { Space = Space };
            Own = new(roster.Own.Address, store, config.UploadLimit, ListOthersAsync, stop => FileUses.ReadAsync(keys, paths, stop));
            Space.Add(store.Location, Own.ListSpareAsync);
            var care = _care = new FileCare(Own, keys, paths, time, log);
            Loops = [care.RunAsync, care.WatchAsync, care.WatchPreviewsAsync];
            Progress = care.Progress;
        }

        Loops = [.. Loops, cancel => Space.RunAsync(time, cancel)];
        Cluster = new(Own, ListOthersAsync, time, ended)
        {
            MakeRoom = (length, cancel) => Space.BeginTransfer(Path.GetFullPath(config.FetchDirectory), cancel)(length),
        };
    }

    public DiskSpace Space { get; } = new();

    /// <summary>Null if this machine is no member.</summary>
    public OwnFiles? Own { get; }

    public ClusterFiles Cluster { get; }

    public Func<CancellationToken, Task>[] Loops { get; } = [];

    /// <summary>Null on a machine that keeps no uploads.</summary>
    public LoopProgress? Progress { get; }

    /// <summary>Lets another loop of a member share the watch of the unit files. It must come before the loops run.</summary>
    public void FollowUnitFiles(Action<string?> onUnitFile) => _care?.UnitFileSeen += onUnitFile;

    public void Dispose() => _http.Dispose();

    private async Task<IFileHolder[]> ListOthersAsync(CancellationToken cancel)
    {
        if (_roster is null)
        {
            throw new UploadException(
                "this fleetd knows no members that keep files, because neither 'coreutil setup' nor 'coreutil node' has set it up: "
                + "use one of them, or write Fetch=URL sha256:SUM");
        }

        // Without the roster, a member would take itself for the majority.
        await Waiting.AnyAsync(_time, _patience, cancel, _roster.FirstReading);
        if (!_roster.FirstReading.IsCompleted)
        {
            throw new UploadException("this fleetd has not read the cluster's members yet: check etcd");
        }

        var others = _roster.Current.Members.Where(member => member.Id != _roster.Own.Id);
        return [.. others.Shuffle().Select(member => new RemoteFiles(member, _http, _time))];
    }
}
