using System.Net;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Finds what a host lacks for the options behind <c>--</c>, and the ports that other programs have taken there.</summary>
internal sealed class OptionRules(SetupPlan plan)
{
    /// <summary>The ports of etcd's clients, which it opens only on the loopback interface.</summary>
    private static readonly int[] _clientPorts = [2379, 4001];

    public IEnumerable<Finding> Examine() =>
        from host in plan.Hosts
        from fault in FindFaults(host)
        select new Finding(host, fault, IsFault: true);

    private IEnumerable<string> FindFaults(HostSurvey host)
    {
        var options = plan.OptionsOf(host);
        foreach (string file in options.Files.Except(host.All("file")))
        {
            yield return $"it has no file {file}: the options name files on the hosts, so copy it there";
        }

        if (host == plan.Order[0] && options.ValueOf("--backup") is { Length: > 0 } secret && LacksSecret(host, secret))
        {
            yield return $"the cluster has no secret {secret}: set up the cluster without --backup, and run 'fleetctl secret set' first";
        }

        foreach (string fault in FindTakenPorts(host).Concat(CheckMetrics(host, options.ValueOf("--metrics") ?? "")))
        {
            yield return fault;
        }
    }

    /// <summary>An external etcd may have the secrets of a cluster before the host has joined it.</summary>
    private bool LacksSecret(HostSurvey host, string secret) =>
        host.IsInCluster ? host.Has("secrets") && !host.All("secret").Contains(secret) : !plan.HasExternalEtcd;

    private IEnumerable<string> FindTakenPorts(HostSurvey host)
    {
        foreach (var (port, address) in host.IsInCluster ? [] : ListOwnPorts(host))
        {
            if (host.FindListener(port, address) is { } program)
            {
                yield return $"{program} listens on port {port}, which the cluster needs: stop it";
            }
        }

        var ingress = plan.IngressOf(host);
        if (ingress.IsEnabled && host.IsWorker)
        {
            yield return IngressConfig.NotOnWorker;
        }

        foreach (int port in ingress.IsEnabled ? [ingress.Ports.Http, ingress.Ports.Https] : (int[])[])
        {
            if (host.FindListener(port, IPAddress.Any) is { } program)
            {
                yield return $"{program} listens on port {port}, which the ingress needs: stop it, or give --ingress-ports";
            }
        }
    }

    private IEnumerable<(int Port, IPAddress Address)> ListOwnPorts(HostSurvey host)
    {
        foreach (int port in plan.HasExternalEtcd ? [] : _clientPorts)
        {
            yield return (port, IPAddress.Loopback);
        }

        if (!plan.HasExternalEtcd && !host.IsWorker)
        {
            yield return (FirewallRules.PeerPort, IPAddress.Any);
        }

        yield return (FirewallRules.ApiPort, IPAddress.Any);
    }

    private IEnumerable<string> CheckMetrics(HostSurvey host, string value)
    {
        if (!MetricsAddress.TryParse(value, out var metrics, out _))
        {
            yield break;
        }

        if (host.FindListener(metrics.Port, metrics.Address) is { } program)
        {
            yield return $"{program} listens on port {metrics.Port}: give --metrics another one";
        }

        bool HasAddress(HostSurvey one) => one.Addresses.Contains($"{metrics.Address}");
        if (!HasAddress(host) && Array.Find(plan.Hosts, HasAddress) is { } owner)
        {
            yield return $"--metrics has the address of {owner.Name}: give all hosts 0.0.0.0:{metrics.Port}, or name one host at a time";
        }
    }
}
