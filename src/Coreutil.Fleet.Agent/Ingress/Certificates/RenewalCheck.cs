using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>Asks the CA when to renew a certificate, which is how fleet learns of a revocation (RFC 9773).</summary>
internal sealed class RenewalCheck(string host, AcmeSource source, CertificateStore store, TimeProvider time, ILogger log)
{
    public async Task RunAsync(CertificateRecord record, CancellationToken cancel)
    {
        string? id = await store.FindCertificateIdAsync(record, cancel);

        // The pause is stored first, so a store that takes no writes causes no flood of requests.
        var begun = record with { CheckAt = RenewalRules.NextCheck(retryAfter: null, time.GetUtcNow()) };
        if (!await store.SwapAsync(host, record, begun, cancel) || id is null)
        {
            return;
        }

        try
        {
            await store.SwapAsync(host, begun, await AskAsync(id, begun, cancel), cancel);
        }
        catch (AcmeException error)
        {
            CertificateLog.NoRenewalWindow(log, host, CertificateLog.Clean(error.Message));
        }
    }

    private async Task<CertificateRecord> AskAsync(string id, CertificateRecord record, CancellationToken cancel)
    {
        using var transport = new AcmeTransport(source.Directory, time);
        await transport.ReadDirectoryAsync(cancel);
        if (transport.Directory["renewalInfo"]?.ToString() is not { } url)
        {
            return record;
        }

        var reply = await transport.GetAsync($"{url.TrimEnd('/')}/{id}", cancel);
        var window = RenewalRules.WindowOf(reply.Json) ?? throw new AcmeException("the CA suggests no valid window");
        var next = RenewalRules.Follow(record, window, Random.Shared.NextDouble(), time.GetUtcNow());
        if (next.RenewAt != record.RenewAt)
        {
            string explanation = reply.Json["explanationURL"] is { } page ? CertificateLog.Clean($": see {page}") : "";
            CertificateLog.RenewalMoved(log, host, next.RenewAt, explanation);
        }

        return next with { CheckAt = RenewalRules.NextCheck(reply.RetryAfter, time.GetUtcNow()) };
    }
}
