using System.Globalization;
using System.Text.Json;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Serves <c>/x-units/NAME/status</c>, <c>/journal</c> and <c>/restart</c>, so that fleetctl needs no ssh. The answers are those of systemctl and journalctl.
/// They come from the unit manager of the machine that runs the unit. Requests for another machine are forwarded to its fleetd. These paths are additions of
/// coreutil.
/// </summary>
/// <param name="restart">Restarts a unit of this machine. Returns false if the unit has not been started again.</param>
internal sealed class LocalUnitHandler(
    IRegistry registry, IUnitManager manager, LocalUnits units, JournalMasks masks, MachineContainers containers,
    MachineForwarder forwarder, string machineId, Func<string, CancellationToken, Task<bool>> restart)
{
    private const int DefaultLines = 10;

    // Each request can start a systemctl or a journalctl. A following journalctl takes one of root's inotify instances, of which there are 128.
    private readonly RequestLimit _requests = new(most: 110, mostReadOnly: 10, "journals and states of units");

    public Task AnswerAsync(HttpContext http, string name, string what) => _requests.AdmitAsync(http, () => RouteAsync(http, name, what));

    /// <summary>Serves <c>/x-units/NAME/departure</c>, which tells a client where the journal of a destroyed or moved unit is.</summary>
    public async Task AnswerDepartureAsync(HttpContext http, string name)
    {
        if (http.Request.Method != "GET")
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");
            return;
        }

        if (await FindDepartureAsync(name, http.RequestAborted) is not { } departure)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit has left no machine in the last day");
            return;
        }

        http.Response.ContentType = "application/json";
        await http.Response.WriteAsync(RegistryJson.WriteDeparture(departure), http.RequestAborted);
    }

    /// <summary>Serves <c>/x-former-machines</c>, which tells a client where the earlier parts of the journals are.</summary>
    public Task AnswerFormerMachinesAsync(HttpContext http) => http.Request.Method == "GET"
        ? _requests.AdmitAsync(http, () => WriteFormerMachinesAsync(http))
        : ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");

    /// <summary>Serves <c>/x-forced-stops</c>, which tells a command the units that its stops had to kill.</summary>
    public async Task AnswerForcedStopsAsync(HttpContext http)
    {
        if (http.Request.Method != "GET")
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");
            return;
        }

        var stops = await registry.ListForcedStopsAsync(http.RequestAborted);
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(stops, OperationsApiJson.Default.ForcedStopArray);
        await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    /// <summary>For a unit that the caller has found on this machine. It needs no registry.</summary>
    public Task AnswerOwnJournalAsync(HttpContext http, string name) =>
        _requests.AdmitAsync(http, () => WriteJournalAsync(http, name, RegistrySnapshot.Empty));

    /// <summary>Serves <c>/x-local</c>.</summary>
    public Task AnswerViewAsync(HttpContext http, LocalSurvey survey) => http.Request.Method == "GET"
        ? _requests.AdmitAsync(http, () => WriteViewAsync(http, survey))
        : ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");

    private static async Task WriteViewAsync(HttpContext http, LocalSurvey survey)
    {
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(await survey.ReadAsync(http.RequestAborted), OperationsApiJson.Default.LocalView);
        await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    private async Task WriteFormerMachinesAsync(HttpContext http)
    {
        var former = await registry.ListFormerMachinesAsync(http.RequestAborted);
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(former, OperationsApiJson.Default.FormerMachineArray);
        await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    private async Task RouteAsync(HttpContext http, string name, string what)
    {
        string method = what == "restart" ? "POST" : "GET";
        if (http.Request.Method != method)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, $"only {method} supported against this resource");
            return;
        }

        if (await FindMachineAsync(http, name, isJournal: what == "journal") is not { } where)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit does not exist");
            return;
        }

        // Both machines of a forwarded restart record it. Only the first one knows the user, but any client can claim to be a machine.
        if (what == "restart" && registry.Snapshot.Jobs.GetValueOrDefault(name)?.TargetState == TargetState.Launched)
        {
            Caller.Of(http).Record(MachineForwarder.IsForwarded(http) ? "restart, passed on" : "restart", name, where);
        }

        if (what == "journal" && !MayReadJournal(http, where))
        {
            const string Reason = "a worker reads only the journals of its own units: run the command on a member";
            await ApiReply.RefuseAsync(http, StatusCodes.Status403Forbidden, Reason);
            return;
        }

        var edit = what == "status" ? ChooseEditOfStatus(http, name, where) : null;
        if (where != machineId)
        {
            // The other machine sees the rights of this one, and not those of the caller.
            await forwarder.ForwardAsync(http, registry.Snapshot.Machines.GetValueOrDefault(where), where, edit: edit);
            return;
        }

        await (what switch
        {
            "status" => WriteStatusAsync(http, name, edit),
            "journal" => WriteJournalAsync(http, name, registry.Snapshot),
            _ => RestartAsync(http, name),
        });
    }

    /// <summary>With an external etcd the users of a worker may deploy, and so need the output of all units.</summary>
    private static bool MayReadJournal(HttpContext http, string where) =>
        http.Features.Get<Host>() is not { IsWorker: true, EtcdCredentials: null } worker || worker.Id == where;

    /// <summary>Returns what removes the parts of a status that the caller may not see, or null if it may see all.</summary>
    private Func<string, string>? ChooseEditOfStatus(HttpContext http, string name, string where)
    {
        bool hidesCommands = FleetApiServer.IsReadOnly(http) && ProcessList.MayShowSecrets(registry.Snapshot, name, where);
        bool hidesJournal = !MayReadJournal(http, where);
        return hidesCommands || hidesJournal ? Edit : null;

        string Edit(string status)
        {
            // An empty line separates the journal from the rest.
            int end = status.IndexOf("\n\n", StringComparison.Ordinal);
            string shown = hidesJournal && end >= 0 ? status[..(end + 1)] : status;
            return hidesCommands ? ProcessList.HideCommandLines(shown) : shown;
        }
    }

    /// <summary>
    /// Returns the machine that answers, or null if the name is no unit of the fleet. The other units of a host must stay closed. So a unit
    /// without a job has only its journal, and only on a machine where the registry shows that the fleet has run it.
    /// </summary>
    private async Task<string?> FindMachineAsync(HttpContext http, string name, bool isJournal)
    {
        string? asked = http.Request.Query["machineID"].ToString() is { Length: > 0 } id ? id : null;
        if (registry.Snapshot.Jobs.TryGetValue(name, out var job))
        {
            return asked ?? job.TargetMachine ?? machineId;
        }

        if (!isJournal)
        {
            return null;
        }

        if (asked is not null && registry.Snapshot.StatesOf(name).Any(state => state.MachineId == asked))
        {
            return asked;
        }

        if (asked is not null && await registry.IsFormerMachineAsync(name, asked, http.RequestAborted))
        {
            return asked;
        }

        string? left = (await FindDepartureAsync(name, http.RequestAborted))?.MachineId;
        return asked is null || asked == left ? left : null;
    }

    /// <summary>A destroyed unit that is still stopping has not been noted as departed yet, but has its state.</summary>
    private async Task<Departure?> FindDepartureAsync(string name, CancellationToken cancel)
    {
        var snapshot = registry.Snapshot;
        var stopping = snapshot.StatesOf(name).FirstOrDefault(state => snapshot.Machines.ContainsKey(state.MachineId));
        if (stopping is not null && !snapshot.Jobs.ContainsKey(name))
        {
            return new(stopping.MachineId, HadTrouble: false);
        }

        return await registry.FindDepartureAsync(name, cancel);
    }

    private async Task WriteStatusAsync(HttpContext http, string name, Func<string, string>? edit)
    {
        var mask = await masks.FindAsync(name, registry.Snapshot, http.RequestAborted);
        var status = await manager.ReadStatusAsync(name, http.RequestAborted);
        string text = units.Current.GetValueOrDefault(name)?.Container is { } container
            ? ContainerLine.Insert(status.Text, await containers.DescribeAsync(container, http.RequestAborted))
            : status.Text;
        http.Response.ContentType = "text/plain; charset=utf-8";
        http.Response.Headers["X-Exit-Code"] = status.ExitCode.ToString(CultureInfo.InvariantCulture);
        await http.Response.WriteAsync(mask.Hide(edit is null ? text : edit(text)), http.RequestAborted);
    }

    private async Task WriteJournalAsync(HttpContext http, string name, RegistrySnapshot snapshot)
    {
        int lines = int.TryParse(http.Request.Query["lines"], NumberStyles.None, CultureInfo.InvariantCulture, out int count) ? count : DefaultLines;
        var query = new JournalQuery(lines, IsFollowing: http.Request.Query["follow"] == "true")
        {
            IsJson = http.Request.Query["output"] == "json",
        };
        foreach (string bound in ((string[])["since", "until"]).Where(one => !string.IsNullOrEmpty(http.Request.Query[one])))
        {
            if (!uint.TryParse(http.Request.Query[bound], NumberStyles.None, CultureInfo.InvariantCulture, out uint seconds))
            {
                string reason = $"{bound} must be a Unix time in seconds, between 1970 and 2106";
                await ApiReply.RefuseAsync(http, StatusCodes.Status400BadRequest, reason);
                return;
            }

            var time = DateTimeOffset.FromUnixTimeSeconds(seconds);
            query = bound == "since" ? query with { Since = time } : query with { Until = time };
        }

        var mask = await masks.FindAsync(name, snapshot, http.RequestAborted);
        http.Response.ContentType = "text/plain; charset=utf-8";
        await http.Response.StartAsync(http.RequestAborted);
        try
        {
            await foreach (string line in manager.ReadJournalAsync(name, query, http.RequestAborted))
            {
                string masked = query.IsJson ? MaskedEntry.Of(line, mask) : mask.Hide(line);
                await http.Response.WriteAsync(masked + "\n", http.RequestAborted);
                await http.Response.Body.FlushAsync(http.RequestAborted);
            }
        }
        catch (OperationCanceledException) when (http.RequestAborted.IsCancellationRequested)
        {
            // The client closed the connection. This is the normal end of a followed journal.
        }
    }

    private async Task RestartAsync(HttpContext http, string name)
    {
        if (registry.Snapshot.Jobs.GetValueOrDefault(name)?.TargetState != TargetState.Launched)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status409Conflict, "unit is not launched");
            return;
        }

        await (await restart(name, http.RequestAborted)
            ? ApiReply.WriteStatusAsync(http, StatusCodes.Status204NoContent)
            : ApiReply.RefuseAsync(http, StatusCodes.Status504GatewayTimeout, "unit has not started again yet: fleetd starts it when it has stopped, if it is still wanted"));
    }
}
