using System.Text;
using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Routes;
using Coreutil.Fleet.Supplies;

namespace Coreutil.Fleet.Certificates;

/// <summary>Keeps private keys as ordinary secrets, so backups and changes of the cluster's key cover them.</summary>
internal sealed class CertificateStore(IRegistry registry, IKeysApi keys, RegistryKeys paths, SecretKeys? sealing, TimeProvider time)
{
    /// <summary>Returns false if the registry has another record by now.</summary>
    /// <param name="wanted">Null removes the record.</param>
    public async Task<bool> SwapAsync(string host, CertificateRecord present, CertificateRecord? wanted, CancellationToken cancel)
    {
        var json = OperationJson.Default.CertificateRecord;
        var node = await keys.FindAsync(paths.Certificate(host), cancel);
        var found = OperationJson.TryRead(node?.Value, json) ?? CertificateRecord.None;
        string? value = wanted is null ? null : JsonSerializer.Serialize(wanted, json);
        return found == present && (node?.Value == value || await keys.SwapAsync(paths.Certificate(host), node, value, cancel) > 0);
    }

    public async Task<string> ReadAsync(SecretVersion version, CancellationToken cancel) =>
        TextFile.Decode(await new StoredSecrets(sealing, registry).ReadAsync(version, cancel), version.Name).Text;

    /// <summary>Stores a new value. The one before it stays, because the record still names that.</summary>
    public async Task<SecretVersion> WriteAsync(string name, string pem, CertificateRecord record, CancellationToken cancel)
    {
        var key = sealing ?? throw new InvalidDataException($"this machine has no key for secrets: {SecretKey.Advice}");
        var earlier = (registry.Snapshot.Secrets.GetValueOrDefault(name)?.Times.Keys ?? []).Select(id => new SecretVersion(name, id));
        var pinned = registry.Snapshot.Jobs.Values.SelectMany(job => job.Application.Secrets);
        var version = key.NewVersion(name);
        var value = await key.SealAsync(version, Encoding.UTF8.GetBytes(pem), time.GetUtcNow(), cancel);
        await registry.StoreSecretAsync(version, value, cancel);
        await registry.SetCurrentSecretAsync(version, cancel);
        foreach (var old in earlier.Except(pinned).Where(old => $"{old}" != record.Secret))
        {
            await registry.RemoveSecretVersionAsync(old, cancel);
        }

        return version;
    }

    /// <summary>Returns the key of the ACME account, which the first call makes.</summary>
    public async Task<string> ReadAccountAsync(CancellationToken cancel)
    {
        var version = await registry.ReadCurrentSecretAsync(AcmeAccount.SecretName, cancel)
            ?? await WriteAsync(AcmeAccount.SecretName, AcmeAccount.CreatePem(), CertificateRecord.None, cancel);
        return await ReadAsync(version, cancel);
    }
}
