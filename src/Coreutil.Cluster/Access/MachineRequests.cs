using System.Net;
using System.Text.Json;
using Coreutil.Cluster.Join;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Fleet;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Settings;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Cluster.Access;

/// <summary>Answers <see cref="MemberCalls"/> on a member. No request names a machine, so each one can act only on itself.</summary>
/// <param name="remove">Removes the machine, with or without force, and writes the progress into the answer.</param>
public sealed class MachineRequests(ClusterPlace place, Func<Host, bool, HttpResponse, Task> remove, TimeProvider time)
{
    private readonly Turns _moves = new();

    public async Task AnswerAsync(HttpContext http, Host caller)
    {
        try
        {
            using var store = new ClusterStore(place.Files, place.StoreSocket, time);
            var roster = await store.Roster.ReadAsync(http.RequestAborted);
            if (roster.Hosts.GetValueOrDefault(caller.Id) is not { IsRemoved: false } host || host.Key != caller.Key)
            {
                throw new JoinException("this machine was removed from the cluster");
            }

            await ($"{http.Request.Path}"[FleetDaemon.MachinePath.Length..] switch
            {
                MemberCalls.View => ShowAsync(http, store, host),
                MemberCalls.Move => MoveAsync(http, store, host),
                MemberCalls.Leave => remove(host, http.Request.Query.ContainsKey("force"), http.Response),
                _ => RefuseAsync(http, StatusCodes.Status404NotFound, "no such request"),
            });
        }
        catch (JoinException refused)
        {
            await RefuseAsync(http, StatusCodes.Status409Conflict, refused.Message);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure) || failure is IOException or FleetStartException)
        {
            await RefuseAsync(http, StatusCodes.Status503ServiceUnavailable, failure.Reason());
        }
    }

    private static Task RefuseAsync(HttpContext http, int status, string reason)
    {
        http.Response.StatusCode = status;
        return http.Response.WriteAsync(reason, http.RequestAborted);
    }

    private async Task ShowAsync(HttpContext http, ClusterStore store, Host host)
    {
        var cancel = http.RequestAborted;
        string[] closed = await HostProbe.FindClosedAsync(host, host.MemberId is not null, cancel);
        var view = new MemberView(store.Own, time.GetUtcNow(), ProgramVersion.Current, await place.ReadProtectionAsync(cancel), closed);
        await http.Response.WriteAsync(JsonSerializer.Serialize(view, JoinJson.Default.MemberView), cancel);
    }

    private async Task MoveAsync(HttpContext http, ClusterStore store, Host host)
    {
        var cancel = http.RequestAborted;
        var moved = IPEndPoint.TryParse($"{http.Request.Query["to"]}", out var to)
            ? host with { Address = $"{to.Address}", Port = to.Port }
            : null;
        if (moved is not { IsWellFormed: true })
        {
            throw new JoinException("the request names no usable address");
        }

        using var turn = await _moves.TakeAsync(cancel);
        await AddressRule.CheckAsync(moved, http.Connection.RemoteIpAddress!, await store.Roster.ReadAsync(cancel), store.Roster, cancel);
        if (await HostProbe.FindClosedAsync(moved, host.MemberId is not null, cancel) is { Length: > 0 } closed)
        {
            throw new JoinException($"it cannot connect to {string.Join(" and ", closed)}: open this port, or name another --address");
        }

        // A plain write could undo a removal that has come meanwhile.
        if (!await store.Roster.TryReplaceAsync(host, moved, cancel))
        {
            throw new JoinException("the entry of this machine has changed meanwhile: run this command again");
        }

        if (host.MemberId is { } memberId)
        {
            await store.PublishAddressAsync(memberId, moved, cancel);
        }
    }
}
