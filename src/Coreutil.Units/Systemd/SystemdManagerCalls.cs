using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Coreutil.Units.Files;
using Tmds.DBus.Protocol;

namespace Coreutil.Units.Systemd;

/// <summary>A unit in the answer of ListUnits.</summary>
public sealed record SystemdUnitRow(string Name, string Description, UnitState State, string Path, uint JobId, string JobType = "");

/// <summary>The methods of org.freedesktop.systemd1.Manager that fleet uses, with typed arguments.</summary>
public sealed class SystemdManagerCalls(SystemdBus bus)
{
    internal const string NoSuchUnit = "org.freedesktop.systemd1.NoSuchUnit";
    private const string UnknownMethod = "org.freedesktop.DBus.Error.UnknownMethod";
    private const string UnknownProperty = "org.freedesktop.DBus.Error.UnknownProperty";

    /// <summary>Returns the object path of a unit. A byte of its name that is not a letter or digit becomes <c>_xx</c>, and so does a digit at the start.</summary>
    public static string ObjectPath(string unit)
    {
        var path = new StringBuilder("/org/freedesktop/systemd1/unit/");
        int start = path.Length;
        foreach (byte next in Encoding.UTF8.GetBytes(unit))
        {
            bool isPlain = char.IsAsciiLetter((char)next) || (char.IsAsciiDigit((char)next) && path.Length > start);
            _ = isPlain ? path.Append((char)next) : path.Append('_').Append(Convert.ToHexStringLower([next]));
        }

        return path.ToString();
    }

    /// <summary>Links a file of another directory into /run/systemd/system.</summary>
    public Task LinkRuntimeAsync(string path, CancellationToken cancel) => bus.CallManagerAsync("LinkUnitFiles", [(string[])[path], true, true], cancel);

    /// <summary>Returns true if the file had something to install.</summary>
    public Task<bool> EnableRuntimeAsync(string path, CancellationToken cancel) =>
        bus.CallManagerAsync("EnableUnitFiles", [(string[])[path], true, true], static (reply, _) => reply.GetBodyReader().ReadBool(), cancel);

    public Task DisableRuntimeAsync(string name, CancellationToken cancel) => bus.CallManagerAsync("DisableUnitFiles", [(string[])[name], true], cancel);

    public Task ReloadAsync(CancellationToken cancel) => bus.CallManagerAsync("Reload", [], cancel);

    /// <summary>Returns the number of the job, which is the last part of its object path.</summary>
    public Task<uint> StartAsync(string name, CancellationToken cancel) => bus.CallManagerAsync(
        "StartUnit",
        [name, "replace"],
        static (reply, _) => uint.Parse(reply.GetBodyReader().ReadObjectPathAsString().Split('/')[^1], CultureInfo.InvariantCulture),
        cancel);

    public Task StopAsync(string name, CancellationToken cancel) => bus.CallManagerAsync("StopUnit", [name, "replace"], cancel);

    /// <summary>Lets a stop that waits for its turn begin now. systemd merges it into the present job, also in a shutdown.</summary>
    public Task StopOutOfTurnAsync(string name, CancellationToken cancel) =>
        bus.CallManagerAsync("StopUnit", [name, "ignore-dependencies"], cancel);

    public Task<List<(string Unit, bool IsRunning)>> ListJobsAsync(CancellationToken cancel) =>
        bus.CallManagerAsync("ListJobs", [], ReadJobs, cancel);

    public Task ResetFailedAsync(string name, CancellationToken cancel) => bus.CallManagerAsync("ResetFailedUnit", [name], cancel);

    /// <summary>Returns 0 for a systemd before 256, which does not count them.</summary>
    public async Task<uint> CountSoftRebootsAsync(CancellationToken cancel)
    {
        try
        {
            return await bus.ReadManagerNumberAsync("SoftRebootsCount", cancel);
        }
        catch (DBusErrorReplyException old) when (old.ErrorName == UnknownProperty)
        {
            return 0;
        }
    }

    /// <summary>Reads all named units in one call. systemd before 230 does not have this call. There, one call lists all loaded units, and each missing unit needs another.</summary>
    public async Task<ImmutableArray<SystemdUnitRow>> ListAsync(ImmutableArray<string> names, CancellationToken cancel)
    {
        try
        {
            return await bus.CallManagerAsync("ListUnitsByNames", [names.ToArray()], ReadRows, cancel);
        }
        catch (DBusErrorReplyException old) when (old.ErrorName == UnknownMethod)
        {
            var loaded = (await bus.CallManagerAsync("ListUnits", [], ReadRows, cancel)).Where(row => names.Contains(row.Name)).ToImmutableArray();
            var rows = loaded.ToBuilder();
            foreach (string name in names.Except(loaded.Select(row => row.Name)))
            {
                rows.Add(await ReadSinglyAsync(name, cancel));
            }

            return rows.ToImmutable();
        }
    }

    /// <inheritdoc cref="IUnitManager.ReadProcessesAsync"/>
    public async Task<ImmutableArray<int>> ListProcessesAsync(string name, CancellationToken cancel)
    {
        if (UnitName.Suffix(name) != "service")
        {
            return [];
        }

        try
        {
            var all = await bus.CallManagerAsync("GetUnitProcesses", [name], ReadProcesses, cancel);
            uint main = (await bus.ReadServicePropertyAsync(ObjectPath(name), "MainPID", cancel)).GetUInt32();
            return [.. all.OrderBy(pid => pid != main)];
        }
        catch (DBusErrorReplyException unloaded) when (unloaded.ErrorName == NoSuchUnit)
        {
            return [];
        }
    }

    private static List<(string Unit, bool IsRunning)> ReadJobs(Message reply, object? state)
    {
        var reader = reply.GetBodyReader();
        var jobs = new List<(string, bool)>();
        var end = reader.ReadArrayStart(DBusType.Struct);
        while (reader.HasNext(end))
        {
            reader.AlignStruct();
            reader.ReadUInt32();
            string unit = reader.ReadString();
            reader.ReadString();
            jobs.Add((unit, reader.ReadString() == "running"));
            reader.ReadObjectPathAsString();
            reader.ReadObjectPathAsString();
        }

        return jobs;
    }

    private static List<int> ReadProcesses(Message reply, object? state)
    {
        var reader = reply.GetBodyReader();
        var pids = new List<int>();
        var end = reader.ReadArrayStart(DBusType.Struct);
        while (reader.HasNext(end))
        {
            reader.AlignStruct();
            reader.ReadString();
            pids.Add((int)reader.ReadUInt32());
            reader.ReadString();
        }

        return pids;
    }

    private async Task<SystemdUnitRow> ReadSinglyAsync(string name, CancellationToken cancel)
    {
        string path = await bus.CallManagerAsync("LoadUnit", [name], static (reply, _) => reply.GetBodyReader().ReadObjectPathAsString(), cancel);
        var state = new UnitState(
            await bus.ReadUnitPropertyAsync(path, "LoadState", cancel),
            await bus.ReadUnitPropertyAsync(path, "ActiveState", cancel),
            await bus.ReadUnitPropertyAsync(path, "SubState", cancel));
        return new(name, name, state, path, JobId: 0);
    }

    private static ImmutableArray<SystemdUnitRow> ReadRows(Message reply, object? state)
    {
        var reader = reply.GetBodyReader();
        var rows = ImmutableArray.CreateBuilder<SystemdUnitRow>();
        var end = reader.ReadArrayStart(DBusType.Struct);
        while (reader.HasNext(end))
        {
            reader.AlignStruct();
            string name = reader.ReadString();
            string description = reader.ReadString();
            var unit = new UnitState(reader.ReadString(), reader.ReadString(), reader.ReadString());
            reader.ReadString();
            string path = reader.ReadObjectPathAsString();
            uint job = reader.ReadUInt32();
            string jobType = reader.ReadString();
            reader.ReadObjectPathAsString();
            rows.Add(new(name, description, unit, path, job, jobType));
        }

        return rows.ToImmutable();
    }
}
