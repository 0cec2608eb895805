using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Core.Linux;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Setup;

/// <summary>Lets other machines join the cluster of a machine that is set up.</summary>
public sealed class SetupInvitations : IAsyncDisposable
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longestHandover = TimeSpan.FromSeconds(10);

    private readonly IPEndPoint _endpoint;
    private readonly ClusterDirectory _cluster;
    private readonly ClusterStore _store;
    private readonly Admission _admission;
    private readonly JoinPort _port;
    private readonly TimeProvider _time;
    private Offer _offer = new();
    private int _invited;
    private FileStream? _claim;

    /// <exception cref="SetupException">This machine is not set up.</exception>
    public SetupInvitations(ILogger log, TimeProvider time)
    {
        var place = LocalCluster.Find();
        (_cluster, _time) = (place.Files, time);
        var member = InstalledServices.MemberAt(_cluster.Address!, Requirements.MachineId());
        _endpoint = new(member.Address, member.JoinPort);
        _store = new(_cluster, member.RootSocket, time);
        _admission = new(place, _store, time);
        _port = new(member, _cluster, _admission, log, time);
    }

    /// <summary>Chooses what the invited machines get, and returns the warnings about that.</summary>
    /// <param name="etcd">Other credentials for an external etcd than those of this machine.</param>
    /// <exception cref="JoinException">The cluster cannot admit such machines.</exception>
    public async Task<string[]> OfferAsync(bool isWorker, EtcdChoices etcd, int machines, CancellationToken cancel)
    {
        _offer = new(isWorker, etcd.Over(_cluster.Etcd));
        if (_offer.Etcd is { } given && given != _cluster.Etcd)
        {
            await ExternalStore.TryAsync(given, _store.Paths.Root, cancel);
        }

        return await InvitationCheck.JudgeAsync(_cluster, _store, _offer, machines, "setup", cancel);
    }

    /// <summary>Invites one machine, and returns the command for it.</summary>
    public async Task<string> InviteAsync(CancellationToken cancel)
    {
        for (long begun = _time.GetTimestamp(); ; await Task.Delay(_interval, _time, cancel))
        {
            try
            {
                _claim ??= SetupTokens.TryClaimPort(_cluster);
                var token = await _port.InviteAsync(_offer, cancel);
                _invited++;
                return $"{JoinToken.Variable}={token} coreutil setup --join {_endpoint}";
            }
            catch (JoinException) when (_time.GetElapsedTime(begun) < _longestHandover)
            {
                // fleetd has the port for reusable tokens, until it sees the claim.
            }
        }
    }

    /// <summary>Waits until all invited machines have joined.</summary>
    /// <param name="onJoined">Receives the address of each of them.</param>
    /// <exception cref="SetupException">The invitations have expired before.</exception>
    public async Task WaitAsync(Action<string> onJoined, CancellationToken cancel)
    {
        string? certificate = SmallFile.TryReadText(_cluster.Tls.CertificateFile);
        var joined = new HashSet<string>(StringComparer.Ordinal);
        while (joined.Count < _invited)
        {
            await Task.Delay(_interval, _time, cancel);
            if (SmallFile.TryReadText(_cluster.Tls.CertificateFile) != certificate)
            {
                throw new SetupException("this machine was restored or moved, which ends its invitations: invite the machines again");
            }

            foreach (string address in (await _admission.FindJoinedAsync(cancel)).Where(joined.Add))
            {
                onJoined(address);
            }

            bool areInvitationsLeft = await _port.SweepAsync(cancel);
            if (!areInvitationsLeft && joined.Count < _invited)
            {
                throw new SetupException("not all invited machines have joined in time: run 'coreutil setup invite' again");
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _port.DisposeAsync();
        _claim?.Dispose();
        _store.Dispose();
    }
}
