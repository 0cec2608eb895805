using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Fleet.Certificates;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Routing;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Supplies;
using Coreutil.Proxy.Control;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Proxies;

/// <summary>Runs the ingress of this machine, and gives it the routes and the opened certificates.</summary>
internal sealed class IngressLoop(IngressConfig config, ProxyProcess process, RoutingView view, ISecretSource secrets, ILogger log)
    : ProxyLoop(process, view, log)
{
    /// <summary>Stands for the ACME account among the hosts.</summary>
    private const string Account = "";

    private ImmutableDictionary<string, (SecretVersion Version, string Text)> _opened = [];

    /// <summary>Returns null if the machine has no ingress.</summary>
    public async Task<string?> ReadMetricsAsync()
    {
        if (!config.IsEnabled)
        {
            return null;
        }

        var status = await Process.AskAsync(new(WithMetrics: true), CancellationToken.None);
        return status?.Metrics ?? throw new IOException(Error ?? "the proxy does not run");
    }

    protected override async Task PassAsync(CancellationToken cancel)
    {
        if (!config.IsEnabled)
        {
            await StopAsync(cancel);
            await Task.Delay(Timeout.Infinite, cancel);
        }

        var snapshot = View.Read();
        var unreadable = snapshot is null ? null : await OpenAsync(snapshot, cancel);
        await KeepAsync(snapshot, _opened, Build, cancel);
        if (unreadable is not null)
        {
            throw unreadable;
        }
    }

    /// <summary>
    /// A failure of the store ends the pass, because a table without a certificate would take that from the proxy. A damaged value is
    /// returned instead, so that it does not freeze the other routes.
    /// </summary>
    private async Task<InvalidDataException?> OpenAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var wanted = snapshot.Certificates.ToDictionary(host => host.Key, host => SecretVersion.Parse(host.Value.Secret ?? ""));
        wanted[Account] = snapshot.CurrentSecret(AcmeAccount.SecretName);
        _opened = _opened.RemoveRange(_opened.Keys.Except(wanted.Keys));
        InvalidDataException? unreadable = null;
        foreach (var (host, version) in wanted)
        {
            if (version is null || version == _opened.GetValueOrDefault(host).Version)
            {
                continue;
            }

            try
            {
                string pem = TextFile.Decode(await secrets.ReadAsync(version, cancel), version.Name).Text;
                _opened = _opened.SetItem(host, (version, host == Account ? AcmeAccount.ThumbprintOf(pem) : pem));
            }
            catch (InvalidDataException damaged)
            {
                unreadable = damaged;
            }
        }

        return unreadable;
    }

    private ProxyTable Build(RoutingTable table)
    {
        var ordered = table.FindSecureHosts().Where(host => host.Value is null).ToDictionary();
        var routes = table.Routes.Select(one => new ProxyRoute(
            one.Route.Host, one.Route.Prefix, one.AllowsHttp, table.EndpointsOf(one.Units), !ordered.ContainsKey(one.Route.Host)));
        return new([.. routes], Ports: [])
        {
            Certificates = _opened.Remove(Account).ToDictionary(host => host.Key, host => host.Value.Text),
            Thumbprint = _opened.GetValueOrDefault(Account).Text,
            TrustedProxies = [.. config.TrustedProxies.Select(network => $"{network}")],
            LogsRequests = config.LogsRequests,
        };
    }
}
