using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for each single ingress, because DNS keeps sending visitors to one that is down, and for the certificates.</summary>
internal static class IngressFaults
{
    private const string Status = "fleetctl status";

    private static readonly TimeSpan _shortestValidity = TimeSpan.FromDays(7);

    public static IEnumerable<Fault> Find(AlertFacts facts)
    {
        var table = new RoutingTable(facts.Snapshot);
        var certificates =
            table.FindSecureHosts().SelectMany(host => FindOfCertificate(host.Key, hasSecret: host.Value is not null, facts));
        return [.. FindDown(facts), .. FindUnreachable(facts), .. certificates];
    }

    private static IEnumerable<Fault> FindDown(AlertFacts facts)
    {
        var snapshot = facts.Snapshot;
        foreach (var row in facts.Overview.Machines)
        {
            // A user drains a machine in order to switch it off.
            bool isMissed = snapshot.HostOf(row.Id) is { HasIngress: true, IsForgotten: false } && !snapshot.Drains.ContainsKey(row.Id);
            bool isLost = row.State == MachineRow.Lost || (row.State == MachineRow.Away && !snapshot.Machines.ContainsKey(row.Id));
            string? reason =
                isLost && isMissed ? $"its machine is {row.State}" : snapshot.Machines.GetValueOrDefault(row.Id)?.Ingress?.Error;
            if (reason is not null)
            {
                yield return AlertKind.IngressDown.Of(row.Id, $"the ingress on {facts.NameOf(row.Id)} at {row.Ip} fails: {reason}", Status);
            }
        }
    }

    private static IEnumerable<Fault> FindUnreachable(AlertFacts facts)
    {
        var warnings = new InstanceWarnings(facts.Snapshot);
        return
            from state in facts.Snapshot.States
            let warning = warnings.FindUnreachable(state)
            where warning is not null
            select AlertKind.InstanceUnreachable.Of(state.UnitName, $"{state.UnitName} {warning}", Status);
    }

    private static IEnumerable<Fault> FindOfCertificate(string host, bool hasSecret, AlertFacts facts)
    {
        var record = facts.Snapshot.Certificates.GetValueOrDefault(host);
        if (record?.Error is { } error)
        {
            string cause = $"{host} gets no new certificate: {error}";
            yield return record.RetryAt is null
                ? AlertKind.CertificateFails.Of(host, cause, Status)
                : AlertKind.CertificateFails.Of(host, cause, "fleetctl retry-certificate", host);
        }

        if (record?.Expires is { } end)
        {
            // A certificate for a few days is renewed with a third of its life left.
            bool isYoung = end - facts.Now > (end - (record.Begins ?? record.Received)) / 4;
            if (end - facts.Now < _shortestValidity && !isYoung)
            {
                yield return AlertKind.CertificateExpires.Of(host, $"the certificate of {host} is valid only until {end:u}", Status);
            }
        }
        else if (!hasSecret && LacksAuthority(facts) && facts.Snapshot.Jobs.Values.Any(job => Serves(job, host)))
        {
            yield return AlertKind.CertificateMissing.Of(host, $"{host} has https, but {RouteRows.NoSource}", Status);
        }
    }

    private static bool LacksAuthority(AlertFacts facts) =>
        facts.Snapshot.Machines.Values.Max(machine => machine.Ingress?.HasAcme) == false;

    private static bool Serves(Job job, string host) =>
        job.TargetState == TargetState.Launched && job.Application.Routes.Any(route => route.Host == host);
}
