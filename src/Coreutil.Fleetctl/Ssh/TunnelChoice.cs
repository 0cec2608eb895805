using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>Finds the first host of <c>--tunnel</c> that answers. It asks with a read, so no change goes to two hosts.</summary>
internal sealed class TunnelChoice(SshClient ssh, AppletContext context, double requestSeconds)
{
    /// <summary>The default LoginGraceTime of sshd, within which a user may confirm a key or type a password.</summary>
    private static readonly TimeSpan _typing = TimeSpan.FromMinutes(2);

    /// <param name="connect">Makes a client for the host that <see cref="SshClient"/> has chosen.</param>
    /// <exception cref="SshException">No host answers.</exception>
    public async Task<IFleetApi> ConnectAsync(Func<Task<IFleetApi>> connect, CancellationToken cancel)
    {
        if (ssh.Choices.Length == 1)
        {
            return await connect();
        }

        int? withoutQuorum = null;
        foreach (var (index, host) in ssh.Choices.Index())
        {
            ssh.Choose(index);
            IFleetApi? api = null;
            try
            {
                api = await connect();
                await AskAsync(api, cancel);
                return api;
            }
            catch (Exception failure) when (failure is SshException || api is not null)
            {
                (api as IDisposable)?.Dispose();
                cancel.ThrowIfCancellationRequested();
                if (failure is FleetApiException { IsUnavailable: true })
                {
                    withoutQuorum ??= index;
                }

                string reason = failure is OperationCanceledException ? "it has not answered in time" : failure.Message;
                context.Error.Note($"skipping {host.Tunnel}: {reason}");
            }
        }

        // Without a quorum, a fleetd still tells what is wrong, and serves its own units.
        ssh.Choose(withoutQuorum ?? throw new SshException("no host of --tunnel answers: see the reasons above"));
        context.Error.Note($"no host has a quorum, so fleetctl uses {ssh.Settings.Tunnel}");
        return await connect();
    }

    private async Task AskAsync(IFleetApi api, CancellationToken cancel)
    {
        var login = context.IsInputTerminal ? _typing : TimeSpan.FromSeconds(ssh.Settings.TimeoutSeconds);
        using var deadline = new Deadline(login + TimeSpan.FromSeconds(requestSeconds), context.Time, cancel);
        await api.ListMachinesAsync(deadline.Token);
    }
}
