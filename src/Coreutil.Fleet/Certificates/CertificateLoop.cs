using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Routes;
using Coreutil.Fleet.Routing;
using Coreutil.Fleet.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Certificates;

/// <summary>
/// Keeps the records of all certificates up to date. One ingress does that for the cluster, and not the engine's leader, because only a
/// machine whose operator has asked for it may call a CA. Each order begins with a swap of its record, which also sets the next pause.
/// </summary>
internal sealed partial class CertificateLoop(
    IngressConfig config, string machineId, IRegistry registry, CertificateStore store, TimeProvider time, ILogger log)
{
    private const int LongestError = 500;
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>The time in which the other ingresses learn of a new route and a new account.</summary>
    private static readonly TimeSpan _spread = TimeSpan.FromSeconds(3);

    /// <summary>A corrected deployment soon brings its route back, and must then find the pause.</summary>
    private static readonly TimeSpan _memory = TimeSpan.FromHours(1);

    private readonly Dictionary<string, (SecretVersion? Version, CertificateRecord Result)> _judged = new(StringComparer.Ordinal);

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; await Task.Delay(_pause, time, cancel))
        {
            try
            {
                if (registry.IsLive && registry.Snapshot is var snapshot && FindKeeper(snapshot) == machineId)
                {
                    await PassAsync(snapshot, cancel);
                }
            }
            catch (Exception failure) when (ExpectedFailure.Is(failure))
            {
                // The heartbeats log the failures of etcd, and the next pass finds the same work.
            }
        }
    }

    private static string? FindKeeper(RegistrySnapshot snapshot) => snapshot.Machines.Values
        .Where(machine => machine is { Ingress: not null, LeavesWith: null }).MaxBy(machine => machine.Ingress!.HasAcme)?.Id;

    [LoggerMessage(121, LogLevel.Warning, "No new certificate for {Host}: {Reason}")]
    private static partial void LogError(ILogger log, string host, string reason);

    [LoggerMessage(122, LogLevel.Information, "The new certificate for {Host} expires at {Expires:u}")]
    private static partial void LogIssued(ILogger log, string host, DateTimeOffset? expires);

    private async Task PassAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var hosts = new RoutingTable(snapshot).FindSecureHosts();
        foreach (var (host, secret) in hosts)
        {
            var record = snapshot.Certificates.GetValueOrDefault(host, CertificateRecord.None);
            bool isStored = snapshot.CurrentSecret(CertificateRules.SecretOf(host)) is not null;
            if (secret is not null)
            {
                await AcceptAsync(host, record, secret, snapshot.CurrentSecret(secret), cancel);
            }
            else if (config.AcmeDirectory is { } ca && CertificateRules.IsDue(record, isStored, ca.AbsoluteUri, time.GetUtcNow()))
            {
                await OrderAsync(host, record, ca, cancel);
            }
        }

        foreach (var (host, record) in snapshot.Certificates.ExceptBy(hosts.Keys, one => one.Key))
        {
            await ForgetAsync(host, record, cancel);
        }
    }

    /// <summary>A valid certificate of a CA outlasts its route, because a CA issues only a few for one host in a week.</summary>
    private async Task ForgetAsync(string host, CertificateRecord record, CancellationToken cancel)
    {
        _judged.Remove(host);
        var now = time.GetUtcNow();
        if ((record.Issuer is not null && now < record.Expires) || now < record.RetryAt + _memory)
        {
            return;
        }

        await registry.RemoveSecretAsync(CertificateRules.SecretOf(host), cancel);
        await store.SwapAsync(host, record, wanted: null, cancel);
    }

    /// <summary>Takes the present value of <c>RouteCertificate=</c> into use, or records why the earlier one stays.</summary>
    private async Task AcceptAsync(string host, CertificateRecord record, string secret, SecretVersion? version, CancellationToken cancel)
    {
        if (_judged.GetValueOrDefault(host) == (version, record))
        {
            return;
        }

        CertificateRecord next;
        try
        {
            string pem = await store.ReadAsync(version ?? throw new InvalidDataException(SecretVersion.WhyMissing(secret)), cancel);
            var expires = CertificateRules.Judge(pem, host, $"the secret {secret}", time.GetUtcNow()).Expires;
            next = new() { Secret = $"{version}", Expires = expires };
        }
        catch (InvalidDataException unusable)
        {
            next = Fail(host, record with { RetryAt = null }, unusable.Message);
        }

        await store.SwapAsync(host, record, next, cancel);
        _judged[host] = (version, next);
    }

    private async Task OrderAsync(string host, CertificateRecord record, Uri ca, CancellationToken cancel)
    {
        var begun = CertificateRules.BeginOrder(record, ca.AbsoluteUri, time.GetUtcNow());
        if (!await store.SwapAsync(host, record, begun, cancel))
        {
            return;
        }

        using var timeout = new CancellationTokenSource(CertificateRules.OrderTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancel, timeout.Token);
        CertificateRecord next;
        try
        {
            next = await IssueAsync(host, begun, ca, either.Token);
            LogIssued(log, host, next.Expires);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            next = Fail(host, begun, $"{ca.Host} has not finished the order in time");
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            var asked = time.GetUtcNow() + (failure as AcmeException)?.RetryAfter;
            string reason = failure is HttpRequestException ? $"{ca.Host}: {failure.GetBaseException().Message}" : failure.Message;
            next = Fail(host, asked > begun.RetryAt ? begun with { RetryAt = asked } : begun, reason);
        }

        await store.SwapAsync(host, begun, next, cancel);
    }

    private async Task<CertificateRecord> IssueAsync(string host, CertificateRecord record, Uri ca, CancellationToken cancel)
    {
        using var account = new AcmeAccount(await store.ReadAccountAsync(cancel));
        await Task.Delay(_spread, time, cancel);
        using var client = new AcmeClient(ca, config.AcmeEmail, account, time);
        string pem = await client.OrderAsync(host, cancel);
        var issued = CertificateRules.Judge(pem, host, "the CA's answer", time.GetUtcNow());
        var version = await store.WriteAsync(CertificateRules.SecretOf(host), pem, record, cancel);
        return issued with { Secret = $"{version}", Issuer = ca.AbsoluteUri };
    }

    private CertificateRecord Fail(string host, CertificateRecord record, string reason)
    {
        string error = PlainText.Of(string.Concat(reason.EnumerateRunes().Take(LongestError)));
        LogError(log, host, error);
        return record with { Error = error };
    }
}
