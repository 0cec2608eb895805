using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;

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
        try
        {
            return await ChooseAsync(connect, cancel);
        }
        catch (SshException failure) when (ssh.Choices.Any(host => host.Fallback is not null))
        {
            await ssh.FallBackAsync(failure.Message);
            return await ChooseAsync(connect, cancel);
        }
    }

    private async Task<IFleetApi> ChooseAsync(Func<Task<IFleetApi>> connect, CancellationToken cancel)
    {
        if (ssh.Choices is [var only])
        {
            var client = await connect();
            if (only.Fallback is not null)
            {
                await CheckLoginAsync(client, cancel);
            }

            return client;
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
                await context.Error.WriteLineAsync($"WARNING: skipping {host.Tunnel}: {reason}".AsMemory(), cancel);
            }
        }

        // Without a quorum, a fleetd still tells what is wrong, and serves its own units.
        ssh.Choose(withoutQuorum ?? throw new SshException("no host of --tunnel answers: see the reasons above"));
        await context.Error.WriteLineAsync($"WARNING: no host has a quorum, so fleetctl uses {ssh.Settings.Tunnel}".AsMemory(), cancel);
        return await connect();
    }

    /// <exception cref="SshException">The login fails, or does not reach fleetd. The client is disposed of then.</exception>
    private async Task CheckLoginAsync(IFleetApi api, CancellationToken cancel)
    {
        try
        {
            await AskAsync(api, cancel);
        }
        catch (Exception failure) when (SshException.FindIn(failure) is { } cause)
        {
            (api as IDisposable)?.Dispose();
            throw cause;
        }
        catch (Exception failure) when (failure is FleetApiException or OperationCanceledException && !cancel.IsCancellationRequested)
        {
            // The way to fleetd is open. The command reports what else is wrong.
        }
    }

    private async Task AskAsync(IFleetApi api, CancellationToken cancel)
    {
        var login = context.IsInputTerminal ? _typing : TimeSpan.FromSeconds(ssh.Settings.TimeoutSeconds);
        using var late = new CancellationTokenSource(login + TimeSpan.FromSeconds(requestSeconds), context.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
        await api.ListMachinesAsync(either.Token);
    }
}
