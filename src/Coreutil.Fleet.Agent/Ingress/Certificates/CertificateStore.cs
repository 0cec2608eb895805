using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>Keeps private keys as ordinary secrets, so backups and changes of the cluster's key cover them.</summary>
public sealed class CertificateStore(IRegistry registry, IKeysApi keys, RegistryKeys paths, SecretKeys? sealing, TimeProvider time)
{
    private readonly Lock _gate = new();
    private Task<string>? _readingAccount;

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

    /// <summary>Returns the ID by which the CA knows the record's certificate, or null if that is gone or has none.</summary>
    public async Task<string?> FindCertificateIdAsync(CertificateRecord record, CancellationToken cancel)
    {
        try
        {
            return SecretVersion.Parse(record.Secret ?? "") is { } version ? RenewalRules.IdOf(await ReadAsync(version, cancel)) : null;
        }
        catch (Exception unreadable) when (unreadable is InvalidDataException or CryptographicException)
        {
            return null;
        }
    }

    /// <summary>Stores a new value, and makes it the current one.</summary>
    public async Task<SecretVersion> WriteAsync(string name, string pem, CancellationToken cancel)
    {
        var version = await AddAsync(name, pem, cancel);
        await registry.SetCurrentSecretAsync(version, cancel);
        return version;
    }

    /// <summary>Stores a value beside the current one.</summary>
    public async Task<SecretVersion> AddAsync(string name, string pem, CancellationToken cancel)
    {
        var key = sealing ?? throw new InvalidDataException($"this machine has no key for secrets: {SecretKey.Advice}");
        var version = key.NewVersion(name);
        var value = await key.SealAsync(version, Encoding.UTF8.GetBytes(pem), time.GetUtcNow(), cancel);
        await registry.StoreSecretAsync(version, value, cancel);
        return version;
    }

    public IEnumerable<SecretVersion> VersionsOf(string name) =>
        (registry.Snapshot.Secrets.GetValueOrDefault(name)?.Times.Keys ?? []).Select(id => new SecretVersion(name, id));

    /// <summary>Removes these versions, except those that are kept, current, or used by a unit.</summary>
    public async Task RemoveAsync(IEnumerable<SecretVersion> versions, string?[] kept, CancellationToken cancel)
    {
        var snapshot = registry.Snapshot;
        var pinned = snapshot.Jobs.Values.SelectMany(job => job.Application.Secrets);
        foreach (var old in versions.Except(pinned).Where(old => !kept.Contains($"{old}") && old != snapshot.CurrentSecret(old.Name)))
        {
            await registry.RemoveSecretVersionAsync(old, cancel);
        }
    }

    /// <summary>Returns the key of the ACME account. Concurrent calls share one read, because each would otherwise make a key.</summary>
    public Task<string> ReadAccountAsync(CancellationToken cancel)
    {
        lock (_gate)
        {
            if (_readingAccount is not { IsCompleted: false })
            {
                _readingAccount = ReadOrCreateAccountAsync(cancel);
            }

            return _readingAccount;
        }
    }

    private async Task<string> ReadOrCreateAccountAsync(CancellationToken cancel)
    {
        var version = await registry.ReadCurrentSecretAsync(AcmeAccount.SecretName, cancel)
            ?? await WriteAsync(AcmeAccount.SecretName, AcmeAccount.CreatePem(), cancel);
        return await ReadAsync(version, cancel);
    }
}
