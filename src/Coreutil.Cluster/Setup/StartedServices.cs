using System.Net;
using Coreutil.CloudInit;
using Coreutil.Cluster.Entry;
using Coreutil.Cluster.Join;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Cluster.Setup;

/// <summary>Waits until the services that systemd has started do their work.</summary>
internal sealed class StartedServices(ClusterMember member, ClusterDirectory cluster, Uri fleetSocket, TimeProvider time)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(200);

    /// <summary>The options for the ports, which a new cluster gets before its first member.</summary>
    public PortChoices Ports { get; init; }

    /// <summary>Tells the cluster the address and the key of this member. The member that has invited a worker has registered it.</summary>
    public async Task RegisterAsync(CancellationToken cancel)
    {
        using var store = new ClusterStore(cluster, member.RootSocket, time);
        try
        {
            await store.RefuseIfRemovedAsync(cancel);
        }
        catch (EtcdUnavailableException)
        {
            // The following steps wait for the store.
        }

        if (cluster.IsWorker)
        {
            return;
        }

        string? memberId = store.Members is null ? null : await BecomeVoterAsync(cancel);
        for (long begun = time.GetTimestamp(); ; await Task.Delay(_interval, time, cancel))
        {
            try
            {
                // The store listened only on the loopback interface before the first setup.
                if (memberId is not null)
                {
                    await store.PublishAddressAsync(memberId, store.Own, cancel);
                }

                await FirstPorts.WriteIfNewAsync(store, FirstPorts.OfSetup(Ports), cancel);
                await store.RegisterAsync(cancel);
                return;
            }
            catch (EtcdUnavailableException) when (time.GetElapsedTime(begun) < _timeout)
            {
                // The members may be electing a leader after this one's restart.
            }
        }
    }

    /// <summary>Returns false if the API was on already.</summary>
    public async Task<bool> EnableV3Async(CancellationToken cancel)
    {
        using var store = new ClusterStore(cluster, member.RootSocket, time);
        try
        {
            var before = await store.Http.SendAsync(new(HttpMethod.Post, "/v3/maintenance/status") { Json = "{}" }, cancel);
            await store.Members!.EnableV3Async(cancel);
            return before.Status == (int)HttpStatusCode.NotFound;
        }
        catch (EtcdApiException refused)
        {
            throw new SetupException($"{refused.Message}; then run this command again");
        }
    }

    /// <summary>Waits until this member counts for the quorum, and returns its ID.</summary>
    private async Task<string> BecomeVoterAsync(CancellationToken cancel)
    {
        using var http = new EtcdHttpClient(new EtcdClientOptions { Endpoints = [member.RootSocket], EndpointTimeout = _timeout });
        string id = await new MembersApi(http).IdentifyAsync(cancel);
        long begun = time.GetTimestamp();
        while (!(await new MembersApi(http).ListVotersAsync(cancel)).Any(voter => voter.IdText == id))
        {
            if (time.GetElapsedTime(begun) > _timeout)
            {
                throw new SetupException(
                    $"etcd has not caught up with the cluster after {_timeout.TotalSeconds} s: "
                    + "see 'journalctl -u etcd', then run this command again");
            }

            await Task.Delay(_interval, time, cancel);
        }

        return id;
    }

    /// <summary>Waits until fleet lists this machine. From then on, it can run units.</summary>
    public async Task WaitUntilListedAsync(CancellationToken cancel)
    {
        using var fleet = new FleetApiClient(fleetSocket);
        using var limit = new Deadline(_timeout, TimeProvider.System, cancel);
        string cause = "the machine is not in its list";
        for (; ; )
        {
            try
            {
                // The name of the member is the machine's ID.
                if ((await fleet.ListMachinesAsync(limit.Token)).Any(machine => machine.Id == member.Name))
                {
                    return;
                }

                await Task.Delay(_interval, time, limit.Token);
            }
            catch (FleetApiException unavailable)
            {
                cause = unavailable.Message;
                await Task.Delay(_interval, time, cancel);
            }
            catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
            {
                throw new SetupException(
                    $"the services were started, but fleet is not ready after {_timeout.TotalSeconds} s ({cause}): "
                    + "see 'journalctl -u etcd -u fleet'");
            }
        }
    }

    public async Task WaitForIngressAsync(CancellationToken cancel)
    {
        using var fleet = new FleetApiClient(fleetSocket);
        string? error = IngressState.Starting;
        for (long begun = time.GetTimestamp(); error == IngressState.Starting && time.GetElapsedTime(begun) < _timeout;)
        {
            await Task.Delay(_interval, time, cancel);
            try
            {
                var own = (await fleet.ReadOverviewAsync(cancel))?.Ingresses?.FirstOrDefault(one => one.Machine == member.Name);
                error = own is null ? error : own.Error;
            }
            catch (FleetApiException)
            {
                // The members may be electing a leader.
            }
        }

        if (error is not null)
        {
            throw new SetupException($"etcd and fleet run, but the ingress does not ({error}): free its ports, or give --ingress-ports");
        }
    }

    /// <summary>systemd reports the start of confd before confd has read its settings.</summary>
    public async Task CheckConfdAsync(CancellationToken cancel)
    {
        await Task.Delay(TimeSpan.FromSeconds(1), time, cancel);
        if (await HostPrograms.RunAsync("systemctl", ["--quiet", "is-active", "confd"], "", cancel) != 0)
        {
            throw new SetupException("etcd and fleet run, but confd has ended: see 'journalctl -u confd', then run this command again");
        }
    }
}
