using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Health;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>
/// Checks the health of every member. As in upstream etcdctl, the cluster is healthy if one member is healthy. With --strict, all members must be healthy.
/// </summary>
internal static class ClusterHealthCommand
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(10);

    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words(" ");
        var forever = new Option<bool>("--forever", "-f") { Description = "forever check the health every 10 second until CTRL+C" };
        var command = new Command("cluster-health", "check the health of the etcd cluster") { words, forever };
        command.SetAction((parsed, cancel) => session.TryAsync(() => RunAsync(session, parsed, parsed.GetValue(forever), cancel), cancel));
        return command;
    }

    private static async Task<int> RunAsync(EtcdctlSession session, ParseResult parsed, bool isForever, CancellationToken cancel)
    {
        var output = session.Context.Out;
        using var client = await session.Connection(parsed).OpenGivenAsync(cancel);
        var members = await ListAsync(client, session, cancel);
        for (; ; )
        {
            var report = new List<MemberHealth>();
            foreach (var member in members)
            {
                using var step = session.Context.Progress?.Begin(() => $"Checking member {member.IdText}");
                report.Add(await CheckAsync(client.Http, member, members, cancel));
            }

            bool isHealthy = IsHealthy(report, parsed.GetValue(session.Options.Strict));
            string text = Text(report, isHealthy, isTerminal: session.Context.OutTerminal is not null);
            session.Answer(parsed, session.Context.OutTerminal?.Report(text) ?? text, writer => Write(writer, report, isHealthy));
            if (!isForever)
            {
                return isHealthy ? ExitCode.Success : EtcdctlExit.ClusterNotHealthy;
            }

            output.Write("\nnext check after 10 second...\n\n");
            await Task.Delay(_interval, session.Context.Time, cancel);
        }
    }

    internal static bool IsHealthy(IReadOnlyCollection<MemberHealth> report, bool isStrict) =>
        isStrict ? report.Count > 0 && report.All(member => member.State == Healthy) : report.Any(member => member.State == Healthy);

    private static async Task<ImmutableArray<Member>> ListAsync(EtcdctlClient client, EtcdctlSession session, CancellationToken cancel)
    {
        try
        {
            return await (await client.MembersAsync(cancel)).ListAsync(cancel);
        }
        catch (Exception failure) when (failure is EtcdUnavailableException or EtcdApiException or EtcdProtocolException)
        {
            session.Context.Out.WriteLine("cluster may be unhealthy: failed to list members");
            if (failure is EtcdApiException refused)
            {
                bool needsUser = refused.IsDenied && !client.Http.HasUser;
                string advice = needsUser ? "; this etcd lists its members only for a user: give --username" : "";
                throw EtcdctlFailure.Error(refused.Message + advice, EtcdctlExit.ServerError);
            }

            throw;
        }
    }

    private static async Task<MemberHealth> CheckAsync(EtcdHttpClient client, Member member, ImmutableArray<Member> members, CancellationToken cancel)
    {
        var failures = ImmutableArray.CreateBuilder<string>();
        foreach (string url in member.ClientUrls)
        {
            try
            {
                var endpoint = EtcdctlEndpoints.ParseAll([url])[0];
                var request = new EtcdRequest(HttpMethod.Get, PathOf(member, url, members)) { Patience = ClusterHealth.Patience };
                var report = HealthReport.Parse((await client.SendToAsync(endpoint, request, cancel)).Body);
                if (report.Alarm is { } alarm)
                {
                    failures.Add($"alarm of member {member.IdText}: {alarm}");
                }

                return new(member, report.IsHealthy ? Healthy : "unhealthy", url, failures.ToImmutable()) { Reason = report.Reason };
            }
            catch (Exception failure) when (!cancel.IsCancellationRequested && failure is HttpRequestException or IOException or OperationCanceledException or JsonException)
            {
                string reason = failure is JsonException ? "not the answer of an etcd" : $"Get \"{url}/health\": {GoNetError.Describe(failure, new Uri(url))}";
                failures.Add($"failed to check the health of member {member.IdText} on {url}: {reason}");
            }
        }

        return new(member, "unreachable", "", failures.ToImmutable());
    }

    /// <summary>
    /// Returns the path to query. A member on another machine may advertise 127.0.0.1. The local member then reports the health of the other one.
    /// </summary>
    internal static string PathOf(Member member, string url, ImmutableArray<Member> members) =>
        members.Length > 1 && new Uri(url).IsLoopback ? $"/health?member={member.IdText}" : "/health";

    internal static string Text(IReadOnlyCollection<MemberHealth> report, bool isHealthy, bool isTerminal = false)
    {
        int healthy = report.Count(member => member.State == Healthy);
        string more = !isHealthy && healthy > 0 ? $": {healthy} of {report.Count} members are healthy" : "";
        var lines = report.SelectMany(member => member.Failures.Add(Verdict(member) + HostNote(member, isTerminal)));
        return string.Concat(lines.Select(line => line + "\n")) + (isHealthy ? "cluster is healthy\n" : $"cluster is unhealthy{more}\n");
    }

    private static string Verdict(MemberHealth report)
    {
        string cause = report.Reason is null ? "" : $": {report.Reason}";
        return $"member {report.Member.IdText} is " + report switch
        {
            { Member.ClientUrls.Length: 0 } => "unreachable: no available published client urls",
            { Url: "" } => $"unreachable: [{string.Join(' ', report.Member.ClientUrls)}] are all unreachable",
            _ => $"{report.State}: got {report.State} result from {report.Url}{cause}",
        };
    }

    /// <summary>
    /// Names the host, because the client URL of each member may be localhost. Scripts get upstream's line for a healthy member.
    /// </summary>
    private static string HostNote(MemberHealth report, bool isTerminal)
    {
        var member = report.Member;
        bool isHidden = member.ClientUrls.Length > 0 && member.ClientUrls.All(IsLoopback) && !member.PeerUrls.All(IsLoopback);
        bool isWanted = report.Reason is not null || (isHidden && (isTerminal || report.State != Healthy));
        return isWanted && member.PeerHost.Length > 0 ? $" (host {member.PeerHost})" : "";

        static bool IsLoopback(string url) => Uri.TryCreate(url, UriKind.Absolute, out var address) && address.IsLoopback;
    }

    private static void Write(Utf8JsonWriter writer, IEnumerable<MemberHealth> report, bool isHealthy)
    {
        writer.WriteBoolean("healthy"u8, isHealthy);
        writer.WriteObjects("members", report, health =>
        {
            var (member, state, url, failures) = health;
            writer.WriteString("id"u8, member.IdText);
            writer.WriteString("name"u8, member.Name);
            writer.WriteString("host"u8, member.PeerHost);
            writer.WriteString("health"u8, state);
            writer.WriteString("url"u8, url);
            writer.WriteStrings("failures", failures);
            writer.WriteString("reason"u8, health.Reason ?? "");
            // Scripts may read this field. It is empty, because each member judges itself.
            writer.WriteString("doubt"u8, "");
        });
    }

    private const string Healthy = "healthy";

    /// <summary>The health of a member. <see cref="Url"/> is empty if it did not answer.</summary>
    internal sealed record MemberHealth(Member Member, string State, string Url, ImmutableArray<string> Failures)
    {
        /// <inheritdoc cref="HealthReport.Reason"/>
        public string? Reason { get; init; }
    }
}
