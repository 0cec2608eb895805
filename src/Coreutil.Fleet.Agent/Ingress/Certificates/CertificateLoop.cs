using System.Net;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>
/// Keeps the records of all certificates up to date. One ingress does that for the cluster, and not the engine's leader, because only a
/// machine whose operator has asked for it may call a CA. The calls for each host run beside the loop, so no host delays another.
/// </summary>
public sealed class CertificateLoop(
    IngressConfig config, string machineId, IRegistry registry, CertificateStore store, TimeProvider time, ILogger log)
{
    private const string IsAddress =
        "fleet orders no certificate for an IP address: give the route a host name or http://, or the unit RouteCertificate=";

    private const int MostCalls = 10;

    /// <summary>Each order asks for the account, which Let's Encrypt allows five times in a second.</summary>
    private const int MostStartsPerPass = 4;

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    /// <summary>A corrected deployment soon brings its route back, and must then find the pause.</summary>
    private static readonly TimeSpan _memory = TimeSpan.FromHours(1);

    private readonly Dictionary<string, (SecretVersion? Version, CertificateRecord Result)> _judged = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Task> _calls = new(StringComparer.Ordinal);
    private readonly AcmeSource? _source = config.AcmeDirectory is { } directory ? new(directory, config.AcmeEmail) : null;

    /// <summary>The number of hosts with an order or a check under way.</summary>
    public int RunningCalls => _calls.Values.Count(call => !call.IsCompleted);

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        if (config.FindMistake() is { } warning)
        {
            CertificateLog.BadContact(log, warning);
        }

        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        try
        {
            for (; ; await Task.Delay(_pause, time, cancel))
            {
                using var pass = Progress.BeginPass();
                await PassAsync(stop.Token);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(_calls.Values).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <param name="cancel">Also ends the calls that this pass starts.</param>
    public async Task PassAsync(CancellationToken cancel)
    {
        foreach (var (host, call) in _calls.Where(one => one.Value.IsCompleted).ToArray())
        {
            _calls.Remove(host);
            await ExpectedFailure.TryAsync(call);
        }

        if (registry.IsLive && registry.Snapshot is var snapshot && FindKeeper(snapshot) == machineId)
        {
            // The heartbeats log the failures of etcd, and the next pass finds the same work.
            await ExpectedFailure.TryAsync(KeepAsync(snapshot, cancel));
        }
    }

    private static string? FindKeeper(RegistrySnapshot snapshot) => snapshot.Machines.Values
        .Where(machine => machine is { Ingress: not null, LeavesWith: null }).MaxBy(machine => machine.Ingress!.HasAcme)?.Id;

    private async Task KeepAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var hosts = new RoutingTable(snapshot).FindSecureHosts();
        int mostCalls = Math.Min(MostCalls, _calls.Count + MostStartsPerPass);

        // Hosts that keep failing come last. Among the others, those without a certificate come first.
        foreach (var (host, secret) in hosts.OrderBy(one => (RecordOf(one.Key).Attempts, RecordOf(one.Key).Expires)))
        {
            if (secret is not null)
            {
                await AcceptAsync(host, RecordOf(host), secret, snapshot.CurrentSecret(secret), cancel);
            }
            else if (IPAddress.IsValid(host))
            {
                await RefuseAddressAsync(host, RecordOf(host), cancel);
            }
            else if (_source is not null && _calls.Count < mostCalls && !_calls.ContainsKey(host))
            {
                StartDueCall(host, RecordOf(host), _source, snapshot, cancel);
            }
        }

        foreach (var (host, record) in snapshot.Certificates.ExceptBy(hosts.Keys.Concat(_calls.Keys), one => one.Key))
        {
            await ForgetAsync(host, record, cancel);
        }

        CertificateRecord RecordOf(string host) => snapshot.Certificates.GetValueOrDefault(host, CertificateRecord.None);
    }

    private void StartDueCall(string host, CertificateRecord record, AcmeSource source, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        string secret = CertificateRules.SecretOf(host);
        bool isStored = snapshot.CurrentSecret(secret) is not null;
        if (!isStored && record is { Issuer: not null, Expires: not null })
        {
            // The certificate is lost, which ends the pause once. The record still names it, so each ingress keeps what it has loaded.
            _calls[host] = store.SwapAsync(host, record, record with { Begins = null, Expires = null, RetryAt = null }, cancel);
        }
        else if (record.Order is not null && !snapshot.Secrets.ContainsKey(secret))
        {
            // The operator has removed the secret with the order's private key, and so asks for a new order at once.
            _calls[host] = store.SwapAsync(host, record, record with { Order = null, RetryAt = null }, cancel);
        }
        else if (CertificateRules.IsDue(record, isStored, source, time.GetUtcNow()))
        {
            _calls[host] = new OrderAttempt(host, source, store, time, log).RunAsync(record, cancel);
        }
        else if (RenewalRules.IsCheckDue(record, source, time.GetUtcNow()))
        {
            _calls[host] = new RenewalCheck(host, source, store, time, log).RunAsync(record, cancel);
        }
    }

    private async Task RefuseAddressAsync(string host, CertificateRecord record, CancellationToken cancel)
    {
        if (record.Error != IsAddress)
        {
            await store.SwapAsync(host, record, CertificateLog.Fail(log, host, record with { RetryAt = null }, IsAddress), cancel);
        }
    }

    /// <summary>A valid certificate of a CA outlasts its route, because a CA issues only a few for one host in a week.</summary>
    private async Task ForgetAsync(string host, CertificateRecord record, CancellationToken cancel)
    {
        _judged.Remove(host);
        var now = time.GetUtcNow();
        bool isValid = record.Issuer is not null && now < record.Expires;
        bool isPausing = record.OrderedFrom is not null && now < record.RetryAt + _memory;
        bool isOfEndedPreview = registry.Snapshot.Previews.Values.Any(preview => !preview.IsActive && preview.Hosts.Contains(host));
        if (!isOfEndedPreview && (isValid || isPausing || CertificateRules.HasRecentOrder(record, now)))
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
            var valid = CertificateRules.Judge(pem, host, $"the secret {secret}", time.GetUtcNow());
            next = valid with { Secret = $"{version}", RenewAt = null, RetryAt = null };
        }
        catch (InvalidDataException unusable)
        {
            next = CertificateLog.Fail(log, host, record with { RetryAt = null }, unusable.Message);
        }

        await store.SwapAsync(host, record, next, cancel);
        _judged[host] = (version, next);
    }
}
