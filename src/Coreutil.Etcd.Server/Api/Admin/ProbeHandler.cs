using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.V2;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>/health, /livez and /readyz, with the parameters and the single checks of etcd 3.</summary>
internal sealed class ProbeHandler(LocalMember member, HealthCheck health, CorruptionCheck corruption)
{
    private const string IsLearner = "this member is a learner";

    /// <summary>A member without a quorum is alive. A restart would not help it, and could cost the quorum for good.</summary>
    private static readonly string[] _liveChecks = ["serializable_read"];

    private static readonly string[] _readyChecks = ["data_corruption", "serializable_read", "linearizable_read", "non_learner"];

    public static bool Takes(string path) => path == "/health" || ChecksOf(path).Length > 0;

    public async Task HandleAsync(HttpContext context, string path, ReadOnlyMemory<byte> query)
    {
        var form = FormValues.Parse([], query.Span);
        bool asksForChecks = form["verbose"] is not null || form["exclude"] is not null;
        if (context.Request.Method != "GET")
        {
            await Reply.MethodNotAllowedAsync(context, "GET");
        }
        else if (path == "/health" || (path == "/readyz" && !asksForChecks))
        {
            var report = await ReportAsync(path, form, context.RequestAborted);
            await SendAsync(context, report.IsHealthy, report.ToBody());
        }
        else
        {
            await RunChecksAsync(context, ChecksOf(path).Except(form.All("exclude")), isVerbose: form["verbose"] is not null);
        }
    }

    private static string[] ChecksOf(string path) => path.Split('/') switch
    {
        ["", "livez"] => _liveChecks,
        ["", "readyz"] => _readyChecks,
        ["", "livez", var name] when _liveChecks.Contains(name) => [name],
        ["", "readyz", var name] when _readyChecks.Contains(name) => [name],
        _ => [],
    };

    private static Task SendAsync(HttpContext context, bool passes, string text) => passes
        ? Reply.TextAsync(context, StatusCodes.Status200OK, text)
        : Reply.RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, text);

    /// <summary>With <c>?member=ID</c> the answer is about another member, for clients that cannot reach its addresses.</summary>
    private async Task<HealthReport> ReportAsync(string path, FormValues form, CancellationToken cancel)
    {
        if (PeerHeaders.ParseId(form["member"]) is { } id)
        {
            return await health.OfAsync(id, cancel) with { Unheard = null };
        }

        if (path == "/health" && form["serializable"] == "true" && health.Divergence is null)
        {
            return new(IsHealthy: true) { Alarm = health.Alarm };
        }

        bool isStandby = path == "/readyz" && member.IsLearner && ClusterRecords.IsKeptLearner(member.Store.View, member.Self.Id);
        return isStandby ? HealthReport.Unhealthy(IsLearner) : await health.OfSelfAsync(cancel);
    }

    private async Task RunChecksAsync(HttpContext context, IEnumerable<string> checks, bool isVerbose)
    {
        var lines = new StringBuilder();
        bool passes = true;
        foreach (string check in checks)
        {
            string? failure = await FindFailureAsync(check, context.RequestAborted);
            lines.Append(failure is null ? $"[+]{check} ok\n" : $"[-]{check} failed: {failure}\n");
            passes &= failure is null;
        }

        string success = isVerbose ? $"{lines}ok\n" : "ok";
        await SendAsync(context, passes, passes ? success : lines.ToString());
    }

    private async Task<string?> FindFailureAsync(string check, CancellationToken cancel) => check switch
    {
        "data_corruption" => corruption.Alarm,
        "linearizable_read" => (await health.OfSelfAsync(cancel)).Reason,
        "non_learner" => member.IsLearner ? IsLearner : null,

        // A serializable read takes no lock and no disk, so it works whenever this handler runs.
        _ => null,
    };
}
