using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Previews;

/// <summary>Decides whether a deployment makes or renews a <see cref="Preview"/>, and when one is due.</summary>
internal static class PreviewRules
{
    private static readonly TimeSpan _longest = TimeSpan.FromDays(365);

    /// <summary>Returns what is wrong with the options for a preview in any cluster, or null.</summary>
    public static string? WhyMalformed(DeployRequest request) => request switch
    {
        { Expire: not null, App: null } => "--expire needs --app",
        { Shares: not null, App: null } or { IsIsolated: true, App: null } => "--share and --isolated need --app",
        { Expire: { } lifetime } when lifetime < TimeSpan.Zero || lifetime > _longest => "--expire takes at most 8760h",
        { Shares: { } names } when names.Any(string.IsNullOrEmpty) => "--share takes names with commas between them",
        _ => null,
    };

    /// <summary>Returns the preview with the lifetime and the shares of the request, or null for a permanent application.</summary>
    /// <exception cref="FleetApiException">The application cannot be a preview.</exception>
    public static Preview? AsRequested(DeployRequest request, string? app, RegistrySnapshot snapshot)
    {
        var present = snapshot.FindPreview(app);
        if ((request.Expire ?? present?.Lifetime) is not { Ticks: not 0 } lifetime)
        {
            return null;
        }

        var preview = present ?? Create(app!, snapshot);
        return preview with { Lifetime = lifetime, Shares = request.Shares?.Union(preview.Shares ?? []).ToArray() ?? preview.Shares };
    }

    /// <summary>Returns that preview with its new deadline and hosts, or null for a permanent application.</summary>
    /// <exception cref="FleetApiException">The deployment is refused.</exception>
    public static Preview? Renew(DeployRequest request, DeployScope scope, RegistrySnapshot snapshot, DateTimeOffset now)
    {
        if (AsRequested(request, request.App, snapshot) is not { } preview)
        {
            return null;
        }

        ThrowIfRefused(WhyUnfit(scope));
        var hosts = HostsOf(scope.Proposal.Changed).Except(snapshot.Certificates.Keys)
            .Where(host => !snapshot.Secrets.ContainsKey(CertificateRules.SecretOf(host)));
        DateTimeOffset? deadline = request.Expire is null && preview.Deadline is null ? null : now + preview.Lifetime;
        int renewals = snapshot.FindPreview(request.App) is { } present ? present.Renewals + 1 : 0;
        var resumed = PreviewStops.Resume(preview, scope.Proposal.Changed);
        return resumed with { Deadline = deadline, Renewals = renewals, Hosts = [.. preview.Hosts.Union(hosts)] };
    }

    /// <summary>Returns what the deployment tells its user about the record.</summary>
    public static string? Describe(Preview? present, Preview? next) => (present, next) switch
    {
        (null, null) => null,
        (_, null) => $"{present.App} is permanent from this deployment on, and keeps its data.",
        (null, _) => $"{next.App} is a preview until {next.Deadline:u}. Its end deletes the data and certificates that it has created."
            + string.Concat(next.EarlierData.Select(data => $"\n{data} has the files of an earlier application of this name, and stays.")),
        (_, { Deadline: null }) => $"A restore of the cluster has suspended the end of the preview {next.App}: --expire sets a new one.",
        _ => $"The preview {next.App} now ends at {next.Deadline:u}.",
    };

    /// <summary>A preview outlasts its deadline while an application that stays connects to it.</summary>
    public static bool IsDue(Preview preview, RegistrySnapshot snapshot, DateTimeOffset now) => preview.Deadline <= now
        && !IsNeeded(preview, snapshot.Jobs.Values.Where(job => !(snapshot.FindPreviewOf(job)?.Deadline <= now)), snapshot);

    public static bool IsNeeded(Preview preview, IEnumerable<Job> clients, RegistrySnapshot snapshot)
    {
        var services = snapshot.Jobs.Values.Where(job => job.App == preview.App).Select(job => UnitName.Prefix(job.Name));
        return clients.SelectMany(job => job.Application.Connections).Select(connection => connection.Service).Intersect(services).Any();
    }

    /// <summary>True if the record of the data goes with the preview.</summary>
    public static bool Owns(Preview preview, DataRecord data) =>
        data.Id is null ? FormerRecords.HasCreated(preview, data) : data.Preview == preview.Id;

    /// <summary>Returns the units of the preview with their runs, in the order of their removal.</summary>
    public static Job[] UnitsOf(Preview preview, RegistrySnapshot snapshot) =>
    [
        .. snapshot.Jobs.Values.Where(job => snapshot.FindPreviewOf(job)?.Id == preview.Id)
            .OrderBy(job => (job.App is not null, AppRemoval.TurnOf(job.Name, job.Application))),
    ];

    public static IEnumerable<string> HostsOf(IEnumerable<Job> jobs) =>
        jobs.SelectMany(job => job.Application.Routes.Concat(job.Application.Site.Redirects)).Select(route => route.Host);

    private static Preview Create(string app, RegistrySnapshot snapshot)
    {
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
