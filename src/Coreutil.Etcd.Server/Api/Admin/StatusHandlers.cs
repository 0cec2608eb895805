using System.Text.Json;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>Version, health, statistics and the list of client URLs (etcd.md §2).</summary>
internal sealed class StatusHandlers(
    LocalMember member, WatcherHub watchers, StoreStatistics statistics, HealthCheck health, MemberLog log)
{
    private const string ClusterVersionWithV3 = "3.5.0";

    public Task VersionAsync(HttpContext context) => GetAsync(context, () => Reply.WriteAsync(
        context, StatusCodes.Status200OK, Reply.Json, EtcdJson.WriteObject(writer =>
        {
            var view = member.Store.View;
            writer.WriteString("etcdserver"u8, view.V3 is null ? ServerVersion.WithoutV3 : ServerVersion.WithV3);
            writer.WriteString("etcdcluster"u8, view.V3 is null ? ClusterRecords.VersionOf(view) ?? "not_decided" : ClusterVersionWithV3);
        })));

    /// <summary>The health of all members in one answer. Its status is 200 even if none of them is healthy.</summary>
    public Task ClusterHealthAsync(HttpContext context) => GetAsync(context, async () =>
    {
        var members = member.All;
        var reports = await Task.WhenAll(members.Select(known => health.OfAsync(known.Id, context.RequestAborted)));
        await Reply.WriteAsync(context, StatusCodes.Status200OK, Reply.Json, EtcdJson.WriteObject(writer =>
        {
            writer.WriteStartArray("members"u8);
            foreach (var (known, report) in members.Zip(reports))
            {
                writer.WriteStartObject();
                writer.WriteString("id"u8, known.IdText);
                writer.WriteString("name"u8, known.Name);
                report.WriteTo(writer);
                writer.WriteEndObject();
            }

            writer.WriteEndArray();
        }, endsLine: true));
    });

    public Task MachinesAsync(HttpContext context) => context.Request.Method is "GET" or "HEAD"
        ? Reply.TextAsync(context, StatusCodes.Status200OK, string.Join(", ", member.All.SelectMany(known => known.ClientUrls)))
        : Reply.MethodNotAllowedAsync(context, "GET,HEAD");

    /// <summary>The leader's peer URL, as in etcd 0.4.</summary>
    public Task LeaderAsync(HttpContext context)
    {
        if (context.Request.Method is not ("GET" or "HEAD"))
        {
            return Reply.MethodNotAllowedAsync(context, "GET,HEAD");
        }

        return member.Leader is not { } leader
            ? Reply.ErrorAsync(context, new EtcdError(EtcdErrorCode.LeaderElect, "", 0))
            : Reply.TextAsync(context, StatusCodes.Status200OK, leader.PeerUrls.FirstOrDefault() ?? "");
    }

    public Task SelfStatisticsAsync(HttpContext context) => GetAsync(context, () => Reply.WriteAsync(
        context, StatusCodes.Status200OK, Reply.Json, EtcdJson.WriteObject(writer =>
        {
            writer.WriteString("name"u8, member.Self.Name);
            writer.WriteString("id"u8, member.Self.IdText);
            var status = member.Loop.Status;
            writer.WriteString("state"u8, StateOf(status.Role));
            writer.WriteString("startTime"u8, EtcdJson.FormatTime(member.StartTime));
            writer.WriteStartObject("leaderInfo"u8);
            writer.WriteString("leader"u8, status.Leader?.ToString() ?? "");
            writer.WriteString("uptime"u8, GoDuration.Format(member.Loop.Time.GetUtcNow() - status.LeaderSince));
            writer.WriteString("startTime"u8, EtcdJson.FormatTime(status.LeaderSince));
            writer.WriteEndObject();
            WriteRates(writer, "recv", member.Transport.Peers.Select(peer => peer.Statistics.Received));
            WriteRates(writer, "send", member.Transport.Peers.Select(peer => peer.Statistics.Sent));
        })));

    public Task LeaderStatisticsAsync(HttpContext context) => GetAsync(context, () => !member.Loop.Status.IsLeader
        ? Reply.MessageAsync(context, StatusCodes.Status403Forbidden, "not current leader")
        : Reply.WriteAsync(
        context, StatusCodes.Status200OK, Reply.Json, EtcdJson.WriteObject(writer =>
        {
            writer.WriteString("leader"u8, member.Self.IdText);
            writer.WriteStartObject("followers"u8);
            foreach (var peer in member.Transport.Peers.OrderBy(peer => peer.Id.Value))
            {
                WriteFollower(writer, peer);
            }

            writer.WriteEndObject();
        })));

    public Task StoreStatisticsAsync(HttpContext context) => GetAsync(context, () => Reply.WriteAsync(
        context, StatusCodes.Status200OK, Reply.Json, statistics.ToJson(watchers.Count)));

    /// <summary>PUT {"Level":"DEBUG"} changes the log level of the running member.</summary>
    public async Task LogLevelAsync(HttpContext context)
    {
        if (context.Request.Method != "PUT")
        {
            await Reply.MethodNotAllowedAsync(context, "PUT");
            return;
        }

        if (await JsonBody.ReadAsync(context) is not { } body || JsonFields.Member(body, "Level") is { ValueKind: not JsonValueKind.String })
        {
            await Reply.MessageAsync(context, StatusCodes.Status400BadRequest, "Invalid json body");
            return;
        }

        string word = JsonFields.Text(body, "Level");
        await (log.TrySetLevel(word.ToUpperInvariant())
            ? Reply.WriteAsync(context, StatusCodes.Status204NoContent, contentType: null, ReadOnlyMemory<byte>.Empty)
            : Reply.MessageAsync(context, StatusCodes.Status400BadRequest, $"Invalid log level {word}"));
    }

    public static string StateOf(RaftRole role) => role switch
    {
        RaftRole.Leader => "StateLeader",
        RaftRole.Follower => "StateFollower",
        _ => "StateCandidate",
    };

    /// <summary>Writes a rate only if it is not zero, as in upstream etcd.</summary>
    private static void WriteRates(Utf8JsonWriter writer, string direction, IEnumerable<PackageRate> rates)
    {
        PackageRate[] all = [.. rates];
        writer.WriteNumber($"{direction}AppendRequestCnt", all.Sum(rate => rate.Total));
        var (packages, bytes) = all.Select(rate => rate.PerSecond).Aggregate((Packages: 0.0, Bytes: 0.0), (sum, rate) => (sum.Packages + rate.Packages, sum.Bytes + rate.Bytes));
        if (packages > 0)
        {
            writer.WriteNumber($"{direction}PkgRate", packages);
        }

        if (bytes > 0)
        {
            writer.WriteNumber($"{direction}BandwidthRate", bytes);
        }
    }

    private static void WriteFollower(Utf8JsonWriter writer, Peer peer)
    {
        var latency = peer.Statistics.Latency;
        writer.WriteStartObject(peer.Id.ToString());
        writer.WriteStartObject("latency"u8);
        writer.WriteNumber("current"u8, latency.Current);
        writer.WriteNumber("average"u8, latency.Average);
        writer.WriteNumber("standardDeviation"u8, latency.StandardDeviation);
        writer.WriteNumber("minimum"u8, latency.Minimum);
        writer.WriteNumber("maximum"u8, latency.Maximum);
        writer.WriteEndObject();
        writer.WriteStartObject("counts"u8);
        writer.WriteNumber("fail"u8, latency.Fails);
        writer.WriteNumber("success"u8, latency.Successes);
        writer.WriteEndObject();
        writer.WriteEndObject();
    }

    private static Task GetAsync(HttpContext context, Func<Task> answer) =>
        context.Request.Method == "GET" ? answer() : Reply.MethodNotAllowedAsync(context, "GET");
}
