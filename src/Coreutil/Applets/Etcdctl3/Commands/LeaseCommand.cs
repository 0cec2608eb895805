using System.CommandLine;
using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Applets.Etcdctl3.Commands;

internal static class LeaseCommand
{
    public static Command Create() => new("lease", "grant, renew and revoke leases")
    {
        new Verb("grant", "SECONDS", "create a lease", call => ExplainAsync("grant", GrantAsync(call))),
        new Verb("revoke", "ID", "end a lease, and delete its keys", call => ExplainAsync("revoke", RevokeAsync(call))),
        new Verb("timetolive", "ID", "print the remaining time", DescribeAsync) { Flag.Switch("keys", "also print the keys") },
        new Verb("keep-alive", "ID", "renew a lease until it ends", KeepAliveAsync) { Flag.Switch("once", "renew it only once") },
        new Verb("list", "", "list the leases", ListAsync),
    };

    private static long IdOf(Call call) => (long)Given.Id(call.Words[0], "lease");

    private static async Task ExplainAsync(string action, Task running)
    {
        try
        {
            await running;
        }
        catch (RpcException refused)
        {
            throw new Failure($"failed to {action} lease ({refused.Message})");
        }
    }

    private static Task GrantAsync(Call call)
    {
        var request = new LeaseGrantRequest { TTL = call.Given.NumberAt(0, "TTL") };
        return call.ShowAsync("Lease/LeaseGrant", request, LeaseGrantResponse.Parser, lease => [Granted(lease.ID, lease.TTL)]);
    }

    private static string Granted(long id, long seconds) => $"lease {id:x16} granted with TTL({seconds}s)";

    private static Task RevokeAsync(Call call) =>
        call.ChangeAsync("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = IdOf(call) }, $"lease {IdOf(call):x16} revoked");

    private static Task ListAsync(Call call) => call.ShowAsync("Lease/LeaseLeases", new EmptyRequest(), LeaseLeasesResponse.Parser, list =>
        list.Leases.Select(lease => $"{lease.ID:x16}").Prepend($"found {list.Leases.Count} leases"));

    private static Task DescribeAsync(Call call)
    {
        var request = new LeaseTimeToLiveRequest { ID = IdOf(call), Keys = call.Given.IsOn("keys") };
        return call.ShowAsync("Lease/LeaseTimeToLive", request, LeaseTimeToLiveResponse.Parser, lease =>
        {
            string keys = request.Keys ? $", attached keys([{string.Join(' ', lease.Keys.Select(TextForm.Raw))}])" : "";
            return lease.GrantedTTL == 0
                ? [$"lease {lease.ID:x16} already expired"]
                : [$"{Granted(lease.ID, lease.GrantedTTL)}, remaining({lease.TTL}s){keys}"];
        });
    }

    private static async Task KeepAliveAsync(Call call)
    {
        long id = IdOf(call);
        var client = await call.ClientAsync();
        if (call.Given.IsOn("once"))
        {
            var lease = await LeaseRenewal.OnceAsync(client, id, call.Cancel);
            Show(lease.TTL > 0 ? lease : throw new Failure("etcdserver: requested lease not found", Failure.BadConnection));
            return;
        }

        await LeaseRenewal.RunAsync(client, id, Show, call.Cancel);
        if (call.Printer.IsSimple)
        {
            call.Printer.Say($"lease {id:x16} expired or revoked.");
        }

        void Show(LeaseKeepAliveResponse renewed) => call.Print(renewed, [$"lease {id:x16} keepalived with TTL({renewed.TTL})"]);
    }
}
