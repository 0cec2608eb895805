using System.Net;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Hosts;

/// <summary>This machine was removed from its cluster. Its units must stop, because they start on other machines.</summary>
public sealed class MachineRemovedException() : Exception("this machine was removed from the cluster")
{
    /// <summary>The exit code of fleetd, after which the service manager should not start it again.</summary>
    public const int ExitCode = 78;

    /// <summary>True if the removal has only begun. The machine's member of etcd still counts for the quorum.</summary>
    public bool IsLeaving { get; init; }
}

/// <summary>Follows the roster for a fleetd, and judges the other side of its TLS connections. It outlasts a reload.</summary>
public sealed class RosterWatch
{
    private readonly TaskCompletionSource _read = Waiting.NewSignal();
    private volatile Roster? _roster;
    private volatile TaskCompletionSource _changed = Waiting.NewSignal();

    public RosterWatch(RosterFile file)
    {
        File = file;
        Clients = new(key => _roster is { } roster ? roster.RefuseMachine(key) : "this fleetd has not read the cluster's machines yet");
        Machines = new(key => Current.RefuseMachine(key));
        Members = new(key => Current.RefuseMember(key));
    }

    public RosterFile File { get; }

    public Host Own => File.Own;

    /// <summary>Completes when <see cref="Current"/> is replaced. Take it before you read that.</summary>
    public Task Changed => _changed.Task;

    /// <summary>It is open until the store has answered, so that fleetd can reach the store.</summary>
    public Roster Current => _roster ?? Roster.Open;

    /// <summary>Completes when <see cref="Current"/> is from the store.</summary>
    public Task FirstReading => _read.Task;

    /// <summary>Judges the clients of the API.</summary>
    public KeyFilter Clients { get; }

    /// <summary>Judges the fleetd of other machines.</summary>
    public KeyFilter Machines { get; }

    /// <summary>Judges servers that must be members.</summary>
    public KeyFilter Members { get; }

    /// <exception cref="MachineRemovedException">The roster or a member says so.</exception>
    public async Task RunAsync(IKeysApi keys, EtcdHttpClient http, RegistryKeys paths, TimeProvider time, CancellationToken cancel)
    {
        var files = new Dictionary<string, string>(StringComparer.Ordinal);
        await foreach (var change in new KeyWatcher(keys, time).WatchAsync(paths.Roster, cancel))
        {
            if (change is KeyChange.Interrupted)
            {
                await ThrowIfToldAsync(http, cancel);
                continue;
            }

            Apply(change, files);
            var roster = _roster = Roster.Read(files, paths);
            if (roster.Hosts.GetValueOrDefault(Own.Id) is { State: not HostState.Present } entry && entry.Key == Own.Key)
            {
                throw new MachineRemovedException { IsLeaving = entry.State == HostState.Leaving };
            }

            Clients.Review();
            Machines.Review();
            Members.Review();
            _read.TrySetResult();
            Interlocked.Exchange(ref _changed, Waiting.NewSignal()).SetResult();
        }
    }

    private static void Apply(KeyChange change, Dictionary<string, string> files)
    {
        if (change is KeyChange.Listed listed)
        {
            files.Clear();
            foreach (var file in SingleKeys.FilesOf(listed.Root))
            {
                files[file.Key] = file.Value ?? "";
            }
        }

        foreach (var (action, node) in (change as KeyChange.Happened)?.Events.Select(happened => (happened.Action, happened.Node)) ?? [])
        {
            if (action is "delete" or "compareAndDelete" or "expire")
            {
                string[] gone = [.. files.Keys.Where(key => RegistryTree.RelativeName(key, node.Key) is not null)];
                Array.ForEach(gone, key => files.Remove(key));
            }
            else if (!node.IsDirectory)
            {
                files[node.Key] = node.Value ?? "";
            }
        }
    }

    /// <summary>
    /// A machine that was cut off during its removal cannot read the roster any more. The members answer it with "410 Gone".
    /// </summary>
    private static async Task ThrowIfToldAsync(EtcdHttpClient http, CancellationToken cancel)
    {
        try
        {
            if ((await http.SendAsync(new(HttpMethod.Get, "/version") { IsProbe = true }, cancel)).Status == (int)HttpStatusCode.Gone)
            {
                throw new MachineRemovedException();
            }
        }
        catch (EtcdUnavailableException)
        {
            // The heartbeats report the outage.
        }
    }
}
