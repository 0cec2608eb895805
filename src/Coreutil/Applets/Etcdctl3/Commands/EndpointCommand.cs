using System.CommandLine;
using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Core.Go;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Applets.Etcdctl3.Commands;

internal static class EndpointCommand
{
    public static Command Create()
    {
        var cluster = Cluster();
        cluster.Recursive = true;
        return new("endpoint", "ask each endpoint about itself")
        {
            cluster,
            new Verb("health", "", "check that each one reaches a quorum, and has no alarm", HealthAsync),
            new Verb("status", "", "print the version, the size and the role", StatusAsync),
            new Verb("hashkv", "", "print a checksum of the keys", HashAsync) { Flag.Number("rev", "at this revision") },
        };
    }

    public static Option Cluster() => Flag.Switch("cluster", "use the endpoints of all members");

    private static async Task HealthAsync(Call call)
    {
        var results = await Task.WhenAll((await call.ListEndpointsAsync()).Select(endpoint => CheckAsync(call, endpoint)));
        var report = new Report(["ENDPOINT", "HEALTH", "TOOK", "ERROR"]);
        var healthy = new List<string>();
        foreach (var (endpoint, took, error) in results)
        {
            bool isHealthy = error.Length == 0;
            Property[] json = [new("endpoint", endpoint), new("health", isHealthy), new("took", took)];
            report.Add(
                [endpoint, TextForm.Truth(isHealthy), took, error],
                [FieldsForm.Line("Endpoint", endpoint), FieldsForm.Line("Health", isHealthy), $"\"Took\" : {took}", $"\"Error\" : {error}"],
                isHealthy ? json : [.. json, new("error", error)]);
            if (isHealthy)
            {
                healthy.Add($"{endpoint} is healthy: successfully committed proposal: took = {took}");
            }
            else if (call.Printer.IsSimple)
            {
                await call.Context.Error.WriteLineAsync($"{endpoint} is unhealthy: failed to commit proposal: {error}");
            }
        }

        call.Printer.Print(report.ToAnswer() with { Lines = healthy });
        if (healthy.Count == 0 || healthy.Count < results.Length)
        {
            throw new Failure("unhealthy cluster");
        }
    }

    private static async Task<Health> CheckAsync(Call call, string endpoint)
    {
        using var client = call.ClientOf(endpoint);
        long start = client.Time.GetTimestamp();
        string error;
        try
        {
            await ReadWithQuorumAsync(client, call.Cancel);
            var raised = await client.CallAsync("Maintenance/Alarm", new AlarmRequest(), AlarmResponse.Parser, call.Cancel);
            string names = string.Concat(raised.Alarms.Select(alarm => TextForm.Name(alarm.Alarm) + " "));
            error = names.Length == 0 ? "" : $"Active Alarm(s): {names}";
        }
        catch (RpcException failure)
        {
            error = failure.Message;
        }

        return new(endpoint, GoDuration.Format(client.Time.GetElapsedTime(start)), error);
    }

    private static async Task ReadWithQuorumAsync(RpcClient client, CancellationToken cancel)
    {
        try
        {
            await client.RangeAsync(new() { Key = ByteString.CopyFromUtf8("health") }, cancel);
        }
        catch (RpcException refused) when (refused.Error.Code == RpcCode.PermissionDenied)
        {
            // coreutil's etcd refuses before it asks a quorum, so this proves nothing yet.
            await client.CallAsync("Cluster/MemberList", new MemberListRequest { Linearizable = true }, cancel);
        }
    }

    private static Task StatusAsync(Call call)
    {
        var report = new Report(
            ["ENDPOINT", "ID", "VERSION", "DB SIZE", "IS LEADER", "IS LEARNER", "RAFT TERM", "RAFT INDEX", "RAFT APPLIED INDEX", "ERRORS"]);
        return ReportAsync(call, "status", report, async (endpoint, client) =>
        {
            var status = await client.CallAsync("Maintenance/Status", new EmptyRequest(), StatusResponse.Parser, call.Cancel);
            ulong id = status.Header.MemberId;
            report.Add(
                [
                    endpoint, $"{id:x}", status.Version, TextForm.Size(status.DbSize), TextForm.Truth(status.Leader == id),
                    TextForm.Truth(status.IsLearner), $"{status.RaftTerm}", $"{status.RaftIndex}", $"{status.RaftAppliedIndex}",
                    string.Join(", ", status.Errors),
                ],
                [.. FieldsForm.Of(status), FieldsForm.Line("Endpoint", endpoint)],
                [new("Endpoint", endpoint), new("Status", status)]);
        });
    }

    private static Task HashAsync(Call call)
    {
        var report = new Report(["ENDPOINT", "HASH"]);
        var request = new HashKVRequest { Revision = call.Given.Number("rev") };
        return ReportAsync(call, "hash", report, async (endpoint, client) =>
        {
            var keys = await client.CallAsync("Maintenance/HashKV", request, HashKVResponse.Parser, call.Cancel);
            report.Add(
                [endpoint, $"{keys.Hash}"],
                [.. FieldsForm.Of(keys), FieldsForm.Line("Endpoint", endpoint), FieldsForm.Line("Hash", keys.Hash)],
                [new("Endpoint", endpoint), new("HashKV", keys)]);
        });
    }

    private static async Task ReportAsync(Call call, string subject, Report report, Func<string, RpcClient, Task> add)
    {
        var failure = await call.AtEachEndpointAsync(add, endpoint => $"Failed to get the {subject} of endpoint {endpoint}");
        call.Printer.Print(report.ToAnswer());
        if (failure is not null)
        {
            throw failure;
        }
    }

    private sealed record Health(string Endpoint, string Took, string Error);

    /// <summary>Collects each endpoint's result in all forms.</summary>
    private sealed class Report(string[] headings)
    {
        private readonly Table _table = new(headings, []);
        private readonly List<string> _fields = [];
        private readonly List<Property[]> _objects = [];

        public void Add(string[] row, string[] fields, Property[] json)
        {
            _table.Rows.Add(row);
            _fields.AddRange(fields.Append(""));
            _objects.Add(json);
        }

        public Answer ToAnswer() => new(_table.Lines, _fields, json => JsonForm.Write(json, _objects)) { Table = _table };
    }
}
