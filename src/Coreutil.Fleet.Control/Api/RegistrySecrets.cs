using System.Security.Cryptography;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Repositories;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Api;

/// <summary>Keeps secrets in the registry. fleetd's API uses it, and so does fleetctl with --driver=etcd, which has no key.</summary>
/// <param name="read">Returns the present registry.</param>
public sealed class RegistrySecrets(
    IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, SecretKeys? key, TimeProvider time) : ISecretsApi
{
    /// <summary>A new version must last until its deployment has begun.</summary>
    private static readonly TimeSpan _shortestLife = TimeSpan.FromMinutes(10);

    public async Task<SecretEntry[]> ListSecretsAsync(CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var users = snapshot.Jobs.Values.SelectMany(job => job.Application.SecretNames, (job, secret) => (job.Name, Secret: secret))
            .ToLookup(use => use.Secret, use => use.Name, StringComparer.Ordinal);
        return
        [
            .. from name in snapshot.Secrets.Keys.Union(users.Select(units => units.Key)).Order(StringComparer.Ordinal)
               let version = snapshot.CurrentSecret(name)?.Id
               select new SecretEntry(name, [.. users[name]], version, version is null ? null : snapshot.Secrets[name].Times[version])
               {
                   Stale = [.. users[name].Where(unit => StaleSecrets.Of(snapshot.Jobs[unit], snapshot).Contains(name))],
               },
        ];
    }

    public async Task<SecretReceipt> StoreSecretAsync(string name, SecretValue value, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var sealing = key ?? throw new FleetApiException(
            $"only a fleetd with a key can store a secret: run the command on a member if this is a worker, or else {SecretKey.Advice}");
        FleetApiException.ThrowIfRefused(WhyUnfit(name, value, snapshot) ?? WhyOtherKey(snapshot, sealing));
        var current = snapshot.CurrentSecret(name);
        if (current is not null && await HasValueAsync(current, sealing, value, cancel))
        {
            return new(current, IsFirst: false);
        }

        var version = sealing.NewVersion(name);
        await RegistryCall.RunAsync(async () =>
        {
            await registry.StoreSecretAsync(version, await sealing.SealAsync(version, value.Value, time.GetUtcNow(), cancel), cancel);
            await (current is null ? BeginAsync(version, cancel) : RemoveUnusedAsync(name, snapshot, cancel));
        });
        return new(version, IsFirst: current is null);
    }

    public Task<Deployment> SetSecretsAsync(SecretsRequest request, CancellationToken cancel) => SetSecretsAsync(request, by: null, cancel);

    /// <param name="by">The caller, as fleetd has found it out.</param>
    public async Task<Deployment> SetSecretsAsync(SecretsRequest request, string? by, CancellationToken cancel)
    {
        // A first value takes effect at once, so all that can be checked comes before it.
        var snapshot = await read(cancel);
        FleetApiException.ThrowIfRefused(OperationRules.WhyBadPace(request.Pace));
        foreach (var (name, value) in request.Values)
        {
            FleetApiException.ThrowIfRefused(value is null ? $"{name} has no value" : WhyUnfit(name, new(value), snapshot));
        }

        if (request.Values.Keys.Any(name => snapshot.CurrentSecret(name) is not null))
        {
            FleetApiException.ThrowIfRefused(OperationRules.WhyBusy(ClusterState.Of(snapshot)));
        }

        var changed = new List<SecretVersion>();
        foreach (var (name, value) in request.Values)
        {
            if (await StoreSecretAsync(name, new(value), cancel) is { IsFirst: false } receipt)
            {
                changed.Add(receipt.Version);
            }
        }

        if (changed.Count == 0)
        {
            return new(Number: 0, new(time.GetUtcNow(), request.Pace, Steps: []), DeployProgress.Start);
        }

        var deployment = new DeployRequest(Files: [], request.Pace) { IsSurge = request.IsSurge };
        return await new RegistryOperations(registry, read, time).DeployAsync(deployment, [.. changed], by, cancel);
    }

    public async Task<SecretEntry[]> RemoveSecretAsync(string name, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        FleetApiException.ThrowIfRefused(WhyBadName(name) ?? WhyNeeded(name, snapshot));
        var removal = CertificateRules.FindFailedHost(name, snapshot) is { } host
            ? registry.RemoveCertificateRecordAsync(host, cancel)
            : registry.RemoveSecretAsync(name, cancel);
        return await RegistryCall.RunAsync(removal)
            ? await ListSecretsAsync(cancel)
            : throw new FleetApiException($"the secret {name} is not set: see 'fleetctl secret list'");
    }

    private static string? WhyBadName(string name) => SecretVersion.IsName(name) ? null : $"{name} is not {SecretVersion.FormOfName}";

    private static string? WhyTooLarge(SecretValue value) =>
        value.Value.Length > SecretKey.LargestValue ? $"a secret has at most {SecretKey.LargestValue} bytes" : null;

    private static string? WhyOtherKey(RegistrySnapshot snapshot, SecretKeys key) =>
        snapshot.Machines.Values.FirstOrDefault(machine => machine.SecretKeyId is { } id && id != key.Id) is { } other
            ? $"Machine({other.Id}) has another key for secrets than this one: {SecretKey.Advice}"
            : null;

    /// <summary>A deployment may give a unit a file with the secret at any moment, in either direction.</summary>
    private static string? WhyNeeded(string name, RegistrySnapshot snapshot)
    {
        if (!snapshot.Secrets.ContainsKey(name))
        {
            return null;
        }

        if (snapshot.AlertSetting?.Secret == name)
        {
            return $"the alerts use the secret {name}: first run 'fleetctl alerts disable'";
        }

        if (name == snapshot.ClusterBackupSecret)
        {
            return $"the backup of the cluster uses the secret {name}: first run 'coreutil setup --backup \"\"'";
        }

        return snapshot.Jobs.Values.FirstOrDefault(job => !job.IsExtra && job.Application.SecretNames.Contains(name)) is { } user
            ? $"{user.Name} uses the secret {name}: first deploy it without that, or destroy it"
            : OperationRules.WhyBusy(ClusterState.Of(snapshot));
    }

    private static string? WhyUnfitForBackups(string name, SecretValue value, RegistrySnapshot snapshot)
    {
        bool isUsed = name == snapshot.ClusterBackupSecret || snapshot.Jobs.Values.Any(job => job.Application.Backup?.Secret == name);
        return isUsed ? ResticAccess.WhyUnusable(name, value.Value) : null;
    }

    private string? WhyUnfit(string name, SecretValue value, RegistrySnapshot snapshot) =>
        WhyBadName(name) ?? WhyTooLarge(value) ?? CertificateRules.WhyUnusable(name, value.Value, snapshot, time.GetUtcNow())
        ?? Receiver.WhyUnusable(name, value.Value, snapshot) ?? WhyUnfitForBackups(name, value, snapshot)
        ?? RoutePasswords.WhyUnusable(name, value.Value, snapshot);

    private async Task<bool> HasValueAsync(SecretVersion version, SecretKeys opening, SecretValue value, CancellationToken cancel) =>
        await RegistryCall.RunAsync(registry.ReadSecretAsync(version, cancel)) is { } stored
        && await RegistryCall.RunAsync(opening.OpenAsync(version, stored, cancel)) is { } present
        && CryptographicOperations.FixedTimeEquals(present, value.Value);

    /// <summary>
    /// Gives the first value to the units that wait for it. They need no deployment, because none of them can be running.
    /// </summary>
    private async Task BeginAsync(SecretVersion version, CancellationToken cancel)
    {
        await registry.SetCurrentSecretAsync(version, cancel);
        var snapshot = await read(cancel);
        foreach (var (name, file) in DeployFiles.WithSecrets([version], snapshot))
        {
            await registry.ReplaceFileAsync(snapshot.Jobs[name], file, cancel);
        }
    }

    /// <summary>A version stays while a unit or an ingress has it, or while a deployment in the history can go back to it.</summary>
    private async Task RemoveUnusedAsync(string name, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var secret = snapshot.Secrets[name];
        var changes = snapshot.Deployments.Values.SelectMany(deployment => deployment.Plan.AllSecrets);
        var used = snapshot.Jobs.Values.SelectMany(job => job.Application.Secrets)
            .Concat(changes.SelectMany(change => (SecretVersion[])[change.From, change.To])).Append(secret.Current!)
            .Concat(snapshot.Certificates.Values.Select(record => SecretVersion.Parse(record.Secret ?? "")).OfType<SecretVersion>());
        var old = secret.Times.Where(version => time.GetUtcNow() - version.Value > _shortestLife);
        foreach (var version in old.Select(version => new SecretVersion(name, version.Key)).Except(used))
        {
            await registry.RemoveSecretVersionAsync(version, cancel);
        }
    }
}
