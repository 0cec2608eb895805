using System.Net;
using System.Security.Cryptography;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Requests;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Keeps secrets in the registry. fleetd's API uses it, and so does fleetctl with --driver=etcd, which has no key.</summary>
/// <param name="read">Returns the present registry.</param>
public sealed class RegistrySecrets(
    IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, SecretKeys? key, TimeProvider time) : ISecretsApi
{
    /// <summary>A new version must last until its deployment has begun.</summary>
    private static readonly TimeSpan _shortestLife = TimeSpan.FromMinutes(10);

    private readonly SecretCheck _check = new(registry, key, time);

    public Requester Requester { get; init; }

    private SecretKeys Sealing => key ?? throw new FleetApiException(
        $"only a fleetd with a key can store a secret: run the command on a member if this is a worker, or else {SecretKey.Advice}");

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

    public Task<SecretReceipt> StoreSecretAsync(string name, SecretValue value, CancellationToken cancel)
    {
        var values = new Dictionary<string, byte[]> { [name] = value.Value };
        return NewLock().PassAsync(PrepareAsync, cancel);

        // A later value changes nothing until its deployment.
        async Task<Change<SecretReceipt>> PrepareAsync(RegistrySnapshot snapshot)
        {
            var versions = await ChooseVersionsAsync(values, snapshot, cancel);
            var first = FindFirst(versions, snapshot);
            return new(IntentOf(first), CarryOutAsync) { CheckAsync = CheckAsync };

            async Task CheckAsync(CancellationToken limit) => UnitAdmission.Enforce(await _check.JudgeValuesAsync(values, snapshot, limit));

            async Task<SecretReceipt> CarryOutAsync(CancellationToken limit)
            {
                await CheckAsync(limit);
                await RegistryCall.RunAsync(() => StoreAsync(versions, values, snapshot, limit));
                await RegistryCall.RunAsync(() => BeginAsync(first, limit));
                return new(versions[0], IsFirst: first.Length > 0);
            }
        }
    }

    public async Task<Deployment> SetSecretsAsync(SecretsRequest request, CancellationToken cancel)
    {
        FleetApiException.ThrowIfRefused(OperationRules.WhyBadPace(request.Pace), ErrorCode.Invalid);
        return await NewLock().PassAsync(PrepareAsync, cancel);

        async Task<Change<Deployment>> PrepareAsync(RegistrySnapshot snapshot)
        {
            var versions = await ChooseVersionsAsync(request.Values, snapshot, cancel);
            var planner = FindFirst(versions, snapshot).Length < versions.Length ? PlannerOf(request, versions, snapshot) : null;
            var intent = request.IsDryRun ? IntentOf([]) : planner?.Intent ?? IntentOf(versions);
            return new(intent, limit => SetAsync(request, versions, planner, snapshot, limit))
            {
                CheckAsync = limit => SetAsync(request with { IsDryRun = true }, versions, planner, snapshot, limit),
            };
        }
    }

    public async Task<SecretEntry[]> RemoveSecretAsync(string name, CancellationToken cancel)
    {
        FleetApiException.ThrowIfRefused(WhyBadName(name), ErrorCode.Invalid);
        bool wasSet = await NewLock().PassAsync(Prepare, cancel);
        FleetApiException.ThrowIfRefused(wasSet ? null : $"the secret {name} is not set: see 'fleetctl secret list'", ErrorCode.NotFound);
        return await ListSecretsAsync(cancel);

        Change<bool> Prepare(RegistrySnapshot snapshot)
        {
            FleetApiException.ThrowIfRefused(WhyNeeded(name, snapshot), ErrorCode.SecretInUse);
            var needs = snapshot.Secrets.ContainsKey(name) ? Claims.OfSecrets([name], isRemoval: true) : Reservation.None;
            var intent = new Intent($"the removal of the secret {name}", needs) { HaltsPreviews = true };
            return new(intent, limit => RegistryCall.RunAsync(registry.RemoveSecretAsync(name, limit)));
        }
    }

    public async Task RetryCertificateAsync(string host, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var hosts = new RoutingTable(snapshot).FindSecureHosts();
        string? unknown = hosts.ContainsKey(host) ? null : $"no route with https has the host {host}: see 'fleetctl status'";
        FleetApiException.ThrowIfRefused(unknown, ErrorCode.NotFound);
        FleetApiException.ThrowIfRefused(WhyNoRetry(host, ownSecret: hosts[host], snapshot), ErrorCode.Invalid);
        await RegistryCall.RunAsync(() => registry.ChangeCertificateAsync(host, EndPause, cancel));

        // An order may have succeeded just now.
        CertificateRecord EndPause(CertificateRecord record) =>
            record.Error is null ? record : CertificateRules.EndPause(record, time.GetUtcNow());
    }

    private static string? WhyNoRetry(string host, string? ownSecret, RegistrySnapshot snapshot)
    {
        if (ownSecret is not null)
        {
            return $"{host} has RouteCertificate=, so fleet orders nothing for it: run {Hint.Of("secret set", ownSecret, "FILE")}";
        }

        if (IPAddress.IsValid(host))
        {
            return "fleet orders no certificate for an IP address: give the route a host name";
        }

        if (!snapshot.Machines.Values.Any(machine => machine.Ingress?.HasAcme == true))
        {
            return "no running ingress orders certificates: start one with --acme-email";
        }

        bool hasFailed = snapshot.Certificates.GetValueOrDefault(host)?.Error is not null;
        return hasFailed ? null : $"no order for {host} has failed, so there is nothing to retry: see 'fleetctl status'";
    }

    private static SecretVersion[] FindFirst(SecretVersion[] versions, RegistrySnapshot snapshot) =>
        Array.FindAll(versions, version => snapshot.CurrentSecret(version.Name) is null);

    private static Intent IntentOf(SecretVersion[] first) =>
        new("a new secret", Claims.OfSecrets(first.Select(version => version.Name), isRemoval: false)) { HaltsPreviews = true };

    private static DeploymentPlanner PlannerOf(SecretsRequest request, SecretVersion[] versions, RegistrySnapshot snapshot) =>
        new(new(Files: [], request.Pace) { IsSurge = request.IsSurge }, given: [], versions, snapshot);

    private static string? WhyBadName(string name) => SecretVersion.IsName(name) ? null : $"{name} is not {SecretVersion.FormOfName}";

    private static string? WhyBadValue(string name, byte[]? value) => value switch
    {
        null => $"{name} has no value",
        { Length: > SecretKey.LargestValue } => $"a secret has at most {SecretKey.LargestValue} bytes",
        _ => null,
    };

    private static string? WhyOtherKey(RegistrySnapshot snapshot, SecretKeys key) =>
        snapshot.Machines.Values.FirstOrDefault(machine => machine.SecretKeyId is { } id && id != key.Id) is { } other
            ? $"Machine({other.Id}) has another key for secrets than this one: {SecretKey.Advice}"
            : null;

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
            : null;
    }

    private CommandLock NewLock() => new(registry, read, time, Requester);

    /// <summary>Returns the current version of each secret that has its value already, and a new one of each other.</summary>
    private async Task<SecretVersion[]> ChooseVersionsAsync(
        Dictionary<string, byte[]> values, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        FleetApiException.ThrowIfRefused(WhyOtherKey(snapshot, Sealing));
        var versions = new List<SecretVersion>();
        foreach (var (name, value) in values)
        {
            FleetApiException.ThrowIfRefused(WhyBadName(name) ?? WhyBadValue(name, value), ErrorCode.Invalid);
            var current = snapshot.CurrentSecret(name);
            bool isSame = await _check.OpenAsync(current, cancel) is { } present && CryptographicOperations.FixedTimeEquals(present, value);
            versions.Add(isSame ? current! : Sealing.NewVersion(name));
        }

        return [.. versions];
    }

    /// <summary>Everything that can refuse comes before the first write, and no value counts before all are stored.</summary>
    /// <param name="planner">Null if each value is the first one of its secret.</param>
    private async Task<Deployment> SetAsync(
        SecretsRequest request, SecretVersion[] versions, DeploymentPlanner? planner, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var verdict = await _check.JudgeValuesAsync(request.Values, snapshot, cancel);
        var deployment = planner?.Plan(verdict, time.GetUtcNow(), Requester.Name)
            ?? new(Number: 0, new(time.GetUtcNow(), request.Pace, Steps: []), DeployProgress.Start)
            {
                AdmissionNotes = UnitAdmission.Enforce(verdict),
            };
        if (request.IsDryRun)
        {
            return deployment;
        }

        await RegistryCall.RunAsync(() => StoreAsync(versions, request.Values, snapshot, cancel));

        // First values share the fate of a deployment of the others, if there is one.
        var first = FindFirst(versions, snapshot);
        SecretVersion[] later = [.. versions.Except(first)];
        bool canFail = DeployFiles.WithSecrets(later, snapshot).Count > 0;
        if (first.Length > 0 && !canFail)
        {
            await RegistryCall.RunAsync(() => BeginAsync(first, cancel));
            planner = later.Length == 0 ? null : PlannerOf(request, later, await read(cancel));
            deployment = planner?.Plan(verdict, time.GetUtcNow(), Requester.Name) ?? deployment;
        }

        var writer = new DeploymentWriter(new(registry, read, time) { Requester = Requester });
        return planner is null ? deployment : await writer.BeginAsync(deployment, planner, preview: null, cancel);
    }

    private async Task StoreAsync(
        SecretVersion[] versions, Dictionary<string, byte[]> values, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        foreach (var version in versions.Where(one => one != snapshot.CurrentSecret(one.Name)))
        {
            var value = await Sealing.SealAsync(version, values[version.Name], time.GetUtcNow(), cancel);
            await registry.StoreSecretAsync(version, value, cancel);
            if (snapshot.CurrentSecret(version.Name) is not null)
            {
                await RemoveUnusedAsync(version.Name, snapshot, cancel);
            }
        }
    }

    /// <summary>
    /// Gives first values to the units that wait for them. They need no deployment, because none of them can be running.
    /// </summary>
    private async Task BeginAsync(SecretVersion[] first, CancellationToken cancel)
    {
        await Task.WhenAll(first.Select(version => registry.SetCurrentSecretAsync(version, cancel)));
        var snapshot = await read(cancel);
        foreach (var (name, file) in DeployFiles.WithSecrets(first, snapshot))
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
