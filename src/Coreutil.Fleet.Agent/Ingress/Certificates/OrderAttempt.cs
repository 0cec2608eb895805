using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>
/// One attempt to get a certificate for a host. The order and its private key are in the registry before the CA issues anything, so any
/// later attempt can fetch the certificate. Each step swaps the record, so an attempt ends when another machine has taken over.
/// </summary>
internal sealed class OrderAttempt(string host, AcmeSource source, CertificateStore store, TimeProvider time, ILogger log)
{
    /// <summary>The time in which the other ingresses learn of a new route and a new account.</summary>
    private static readonly TimeSpan _spread = TimeSpan.FromSeconds(3);

    private readonly string _secret = CertificateRules.SecretOf(host);

    /// <summary>The versions that this attempt may remove. Later ones may belong to another machine.</summary>
    private readonly List<SecretVersion> _versions = [];

    private CertificateRecord _record = CertificateRecord.None;

    /// <summary>An order that has given no certificate. It stays in the record until a new one replaces it.</summary>
    private StoredOrder? _givenUp;

    public async Task RunAsync(CertificateRecord record, CancellationToken cancel)
    {
        _record = record;
        _versions.AddRange(store.VersionsOf(_secret));
        if (!await TrySwapAsync(CertificateRules.BeginOrder(record, source, time.GetUtcNow()), cancel))
        {
            return;
        }

        try
        {
            await IssueAsync(cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            bool needsNewOrder = IsFinal(failure) || _record.Order == _givenUp;
            var paused = CertificateRules.Pause(_record, needsNewOrder, (failure as AcmeException)?.RetryAfter, time.GetUtcNow());
            await TrySwapAsync(CertificateLog.Fail(log, host, paused, failure.Message), cancel);
        }

        // The earlier certificate stays, because an ingress may be about to read it.
        await store.RemoveAsync(_versions, kept: [record.Secret, _record.Secret, _record.Order?.Key], cancel);
    }

    private static bool IsFinal(Exception failure) => failure is AcmeException { IsTemporary: false } or InvalidDataException;

    private async Task IssueAsync(CancellationToken cancel)
    {
        using var account = new AcmeAccount(await store.ReadAccountAsync(cancel));
        using var transport = new AcmeTransport(source.Directory, time);
        var client = new AcmeClient(transport, account, time);
        await client.RegisterAsync(source.Email, cancel);
        string? pem = await TryResumeAsync(client, cancel) ?? await TryOrderAsync(client, cancel);
        if (pem is null)
        {
            return;
        }

        var issued = Judge(pem) with { Issuer = source.Url, Received = time.GetUtcNow() };
        var version = await store.WriteAsync(_secret, pem, cancel);
        if (await TrySwapAsync(issued with { Secret = $"{version}" }, cancel))
        {
            CertificateLog.Issued(log, host, issued.Expires);
        }
    }

    /// <summary>Returns the certificate of the stored order, or null if a new order is needed.</summary>
    private async Task<string?> TryResumeAsync(AcmeClient client, CancellationToken cancel)
    {
        if (_record.Order is not { } order || SecretVersion.Parse(order.Key) is not { } key)
        {
            return null;
        }

        bool isRecent = CertificateRules.HasRecentOrder(_record, time.GetUtcNow());
        try
        {
            string pem = await client.FinishAsync(order.Url, host, await store.ReadAsync(key, cancel), cancel);
            Judge(pem);
            return pem;
        }
        catch (Exception failure) when (IsFinal(failure) || (failure is AcmeException && !isRecent))
        {
            CertificateLog.OrderGivenUp(log, host, CertificateLog.Clean(failure.Message));
            _givenUp = order;
            return null;
        }
    }

    /// <summary>Returns null if another machine has taken over.</summary>
    private async Task<string?> TryOrderAsync(AcmeClient client, CancellationToken cancel)
    {
        await Task.Delay(_spread, time, cancel);
        string? replaced = _record.Issuer == source.Url ? await store.FindCertificateIdAsync(_record, cancel) : null;
        string url = await client.PrepareAsync(host, replaced, cancel);
        string key = AcmeAccount.CreatePem();
        var version = await store.AddAsync(_secret, key, cancel);

        // The record gets no pause, so a successor continues at once.
        if (!await TrySwapAsync(_record with { Order = new(url, $"{version}", time.GetUtcNow()), RetryAt = null }, cancel))
        {
            return null;
        }

        _versions.Add(version);
        return await client.FinishAsync(url, host, key, cancel);
    }

    private CertificateRecord Judge(string pem) => CertificateRules.Judge(pem, host, "the CA's answer", time.GetUtcNow());

    private async Task<bool> TrySwapAsync(CertificateRecord next, CancellationToken cancel)
    {
        if (!await store.SwapAsync(host, _record, next, cancel))
        {
            return false;
        }

        _record = next;
        return true;
    }
}
