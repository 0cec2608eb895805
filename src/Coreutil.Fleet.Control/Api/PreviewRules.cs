using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

/// <summary>Decides whether a deployment makes or renews a <see cref="Preview"/>, and when one is due.</summary>
internal static class PreviewRules
{
    private static readonly TimeSpan _longest = TimeSpan.FromDays(365);

    /// <summary>Returns the record after the deployment, or null for a permanent application.</summary>
    /// <exception cref="FleetApiException">The deployment is refused, or must wait.</exception>
    public static Preview? Plan(DeployRequest request, DeployScope scope, RegistrySnapshot snapshot, DateTimeOffset now)
    {
        var present = snapshot.FindPreview(request.App);
        ThrowIfRefused(request is { Expire: not null, App: null } ? "--expire needs --app" : null, ErrorCode.Invalid);
        if ((request.Expire ?? present?.Lifetime) is not { Ticks: not 0 } lifetime)
        {
            return null;
        }

        ThrowIfRefused(lifetime < TimeSpan.Zero || lifetime > _longest ? "--expire takes at most 8760h" : null, ErrorCode.Invalid);
        var preview = present ?? Begin(request.App!, snapshot);
        ThrowIfRefused(WhyUnfit(scope));
        var hosts = HostsOf(scope.Proposal.Changed).Except(snapshot.Certificates.Keys)
            .Where(host => !snapshot.Secrets.ContainsKey(CertificateRules.SecretOf(host)));
        DateTimeOffset? deadline = request.Expire is null && preview.Deadline is null ? null : now + lifetime;
        int renewals = present is null ? 0 : present.Renewals + 1;
        return preview with { Lifetime = lifetime, Deadline = deadline, Renewals = renewals, Hosts = [.. preview.Hosts.Union(hosts)] };
    }

    /// <summary>Returns what the deployment tells its user about the record.</summary>
    public static string? Describe(Preview? present, Preview? next) => (present, next) switch
    {
        (null, null) => null,
        (_, null) => $"{present.App} is permanent from this deployment on, and keeps its data.",
        (null, _) => $"{next.App} is a preview until {next.Deadline:u}. Its end deletes the data and certificates that it has created.",
        (_, { Deadline: null }) => $"A restore of the cluster has suspended the end of the preview {next.App}: --expire sets a new one.",
        _ => $"The preview {next.App} now ends at {next.Deadline:u}.",
    };

    /// <summary>A preview outlasts its deadline while an application that stays connects to it.</summary>
    public static bool IsDue(Preview preview, RegistrySnapshot snapshot, DateTimeOffset now)
    {
        var services = snapshot.Jobs.Values.Where(job => job.App == preview.App).Select(job => UnitName.Prefix(job.Name));
        var staying = snapshot.Jobs.Values.Where(job => !(snapshot.FindPreviewOf(job)?.Deadline <= now));
        var needed = staying.SelectMany(job => job.Application.Connections).Select(connection => connection.Service);
        return preview.Deadline <= now && !needed.Intersect(services).Any();
    }

    public static IEnumerable<string> HostsOf(IEnumerable<Job> jobs) =>
        jobs.SelectMany(job => job.Application.Routes.Concat(job.Application.Site.Redirects)).Select(route => route.Host);

    private static Preview Begin(string app, RegistrySnapshot snapshot)
    {
        ThrowIfRefused(Claims.AreKnown(snapshot) ? null : "--expire needs coreutil 0.6.0 on all machines: upgrade them", ErrorCode.TooOld);
        bool exists = snapshot.Jobs.Values.Any(job => job.App == app);
        ThrowIfRefused(exists ? $"{app} is a permanent application, so it cannot expire: choose a new name, or leave out --expire" : null);
        var earlier = snapshot.Data.Records.Where(record => record.Uses.Any(use => use.App == app)).Select(record => record.Place.Key);
        return new(Guid.NewGuid().ToString("N"), app, Lifetime: default, Hosts: [], [.. earlier]);
    }

    private static string? WhyUnfit(DeployScope scope)
    {
        if (scope.Adopted.FirstOrDefault() is { } adopted)
        {
            return $"a preview cannot adopt {adopted}, because its end would destroy that unit: choose another name";
        }

        return scope.Proposal.Changed.FirstOrDefault(job => job.Application.Backup is not null) is { } saved
            ? $"{saved.Service}: a preview has no backups: write Backup=@BACKUP@, and add --set BACKUP=none"
            : null;
    }
}
