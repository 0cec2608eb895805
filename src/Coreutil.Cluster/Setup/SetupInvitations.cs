using System.Net;
using Coreutil.Cluster.Join;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Setup;

/// <summary>Lets other machines join the cluster of a machine that is set up.</summary>
public sealed class SetupInvitations : IAsyncDisposable
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private readonly IPEndPoint _endpoint;
    private readonly JoinPort _port;
    private readonly TimeProvider _time;
    private int _invited;

    /// <exception cref="SetupException">This machine is not set up.</exception>
    public SetupInvitations(ILogger log, TimeProvider time)
    {
        var cluster = new ClusterDirectory(InstalledServices.ClusterDirectory);
        var address = cluster.Address ?? throw new SetupException("this machine is not set up yet: run 'coreutil setup' first");
        var member = InstalledServices.MemberAt(address, Requirements.MachineId());
        _endpoint = new(address, member.JoinPort);
        _port = new(member, cluster, log, time) { AreNamesMachineIds = true };
        _time = time;
    }

    /// <summary>Invites one machine, and returns the command for it.</summary>
    public async Task<string> InviteAsync(CancellationToken cancel)
    {
        var token = await _port.InviteAsync(cancel);
        _invited++;
        return $"{JoinToken.Variable}={token} coreutil setup --join {_endpoint}";
    }

    /// <summary>Waits until all invited machines have joined.</summary>
    /// <param name="onJoined">Receives the address of each of them.</param>
    /// <exception cref="SetupException">The invitations have expired before.</exception>
    public async Task WaitAsync(Action<string> onJoined, CancellationToken cancel)
    {
        var joined = new HashSet<string>(StringComparer.Ordinal);
        while (joined.Count < _invited)
        {
            await Task.Delay(_interval, _time, cancel);
            foreach (string peerUrl in (await _port.FindJoinedAsync(cancel)).Where(joined.Add))
            {
                onJoined(new Uri(peerUrl).Host);
            }

            bool areInvitationsLeft = await _port.SweepAsync(cancel);
            if (!areInvitationsLeft && joined.Count < _invited)
            {
                throw new SetupException("not all invited machines have joined in time: run 'coreutil setup invite' again");
            }
        }
    }

    public ValueTask DisposeAsync() => _port.DisposeAsync();
}
