using System.Collections.Immutable;
using System.ComponentModel;
using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Core.Linux;
using Coreutil.Core.Terminals;

namespace Coreutil.CloudInit;

/// <summary>
/// Applies a cloud-config. If a step fails, the failure is reported and the other steps continue, so that an administrator can still reach the machine.
/// It checks only what depends on the machine. All rules for the text itself belong to its reader, because --validate runs only that.
/// </summary>
/// <param name="files">The files of this machine, or those of an image. For an image, files are written but no programs are started.</param>
/// <param name="run">Runs a program.</param>
/// <param name="manager">The command line that controls the unit manager: <c>systemctl</c>, or <c>coreutil unitctl</c>.</param>
/// <param name="log">Receives a line for each step.</param>
/// <param name="progress">Shows the running step on a terminal.</param>
public sealed class MachineSetup(RootedPath files, RunProgram run, ImmutableArray<string> manager, Action<string> log, ProgressLine? progress = null)
{
    private const UnixFileMode Readable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Enterable = Readable | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    private static readonly ImmutableArray<string> _unitDirectories = ["/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

    private readonly PendingSyncs _unsynced = new();
    private bool _hasFailed;

    /// <summary>True if ssh keys that the text lacks still log in, because the text has errors or warnings.</summary>
    public bool KeepsUnlistedKeys { get; private set; }

    private bool IsUnitd => files.IsThisMachine && manager[0] != "systemctl";

    /// <summary>Applies the configuration, apart from its ssh keys. Returns true if every step succeeded.</summary>
    /// <param name="config">The configuration.</param>
    /// <param name="addresses">Variables to write to /etc/environment, for units that read this file.</param>
    /// <param name="cancel">Cancels the running step.</param>
    public Task<bool> ApplyAsync(CloudConfig config, ImmutableSortedDictionary<string, string> addresses, CancellationToken cancel) =>
        ApplyAsync(config, addresses, keys: new(), workspace: null, cancel);

    /// <param name="workspace">The directory with the record of the ssh keys. Null leaves all keys alone.</param>
    internal async Task<bool> ApplyAsync(
        CloudConfig config,
        ImmutableSortedDictionary<string, string> addresses,
        ListedKeys keys,
        string? workspace,
        CancellationToken cancel)
    {
        if (config.Hostname.Length > 0)
        {
            await TryAsync($"hostname {config.Hostname}", () => SetHostnameAsync(config.Hostname, cancel));
        }

        foreach (var user in config.Users)
        {
            await TryAsync($"user {user.Name}", () => SetUserAsync(user, cancel));
        }

        if (workspace is not null)
        {
            await SetKeysAsync(keys, new(files, run, workspace), cancel);
        }

        foreach (var file in config.Files)
        {
            await TryAsync($"file {file.Path}", () => Write(file));
        }

        // As in upstream coreos-cloudinit, a text that writes /etc/environment decides alone what is in it.
        bool hasOwnEnvironment = config.Files.Any(file => GoPath.Join("/", file.Path) == "/etc/environment");
        if (addresses.Count > 0 && !hasOwnEnvironment)
        {
            await TryAsync("file /etc/environment", () => SetVariables("/etc/environment", "/etc/environment", addresses));
        }

        if (config.Updates.Count > 0)
        {
            await TryAsync("file /etc/coreos/update.conf", () => SetVariables("/etc/coreos/update.conf", "/usr/share/coreos/update.conf", config.Updates));
        }

        if (config.ManagesHosts)
        {
            await TryAsync("file /etc/hosts", () => Write("/etc/hosts", $"127.0.0.1 localhost\n::1 localhost\n127.0.0.1 {Hostname()}\n"));
        }

        await SetUnitsAsync(config.Units, cancel);
        return !_hasFailed;
    }

    /// <summary>Runs a script as a service. The boot therefore does not wait for it, and its output is in the journal.</summary>
    public async Task<bool> RunScriptAsync(ReadOnlyMemory<byte> script, string workspace, CancellationToken cancel)
    {
        string path = $"{workspace.TrimEnd('/')}/scripts/user-data";
        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        await TryAsync($"file {path}", () => Write(path, script.Span, Private));
        if (_hasFailed)
        {
            // The unit would run the script of an earlier boot.
            return false;
        }

        string command = $"\"{GoPath.Join("/", path).Replace("%", "%%", StringComparison.Ordinal)}\"";
        await SetUnitsAsync([new()
        {
            Name = "coreos-cloudinit-user-data.service",
            IsRuntime = true,
            Content = $"[Unit]\nDescription=The user-data script of this machine\n\n[Service]\nExecStart={command}\n",
            Command = "restart",
        }], cancel);
        return !_hasFailed;
    }

    private async Task TryAsync(string step, Func<Task> take)
    {
        try
        {
            using var shown = progress?.Begin(() => PlainText.Of(step));
            await take();
            log($"{step}: done");
        }
        catch (Exception failure) when (IsOfStep(failure))
        {
            _hasFailed = true;
            log($"{step}: {failure.Reason()}");
        }
    }

    /// <summary>Only a failure gets a line.</summary>
    private void TryQuietly(string step, Action take)
    {
        try
        {
            take();
        }
        catch (Exception failure) when (IsOfStep(failure))
        {
            _hasFailed = true;
            log($"{step}: {failure.Reason()}");
        }
    }

    private static bool IsOfStep(Exception failure) =>
        failure is CloudInitException or IOException or UnauthorizedAccessException or ArgumentException;

    private async Task RunAsync(string program, IReadOnlyList<string> arguments, string input, CancellationToken cancel)
    {
        int code = await run(program, arguments, input, cancel);
        if (code != 0)
        {
            throw new CloudInitException(string.Create(CultureInfo.InvariantCulture, $"{program} ended with exit code {code}"));
        }
    }

    // ---- names, users and files ----

    private async Task SetHostnameAsync(string name, CancellationToken cancel)
    {
        await Write("/etc/hostname", name + "\n");
        if (files.IsThisMachine)
        {
            await RunAsync("hostname", [name], "", cancel);
        }
    }

    private string Hostname() =>
        File.Exists(files.Resolve("/etc/hostname")) ? TextFile.Read(files.Resolve("/etc/hostname")).Text.Trim() : Environment.MachineName;

    private async Task SetUserAsync(ConfigUser user, CancellationToken cancel)
    {
        string[] image = files.IsThisMachine ? [] : ["--root", files.Resolve("/")];
        if (FindUser(user.Name) is null)
        {
            await AddUserAsync([.. image, "--password", "*", .. user.Options, user.Name], cancel);

            // useradd does not wait for the files that it copies into the home directory, and no later run would copy them again.
            _unsynced.AddFileSystemOf(files.Resolve("/etc"));
            _unsynced.AddFileSystemOf(files.Resolve(FindUser(user.Name)?.Home ?? "/home"));
        }

        if (user.PasswordHash.Length > 0)
        {
            // Pass the hash on stdin, because every user can read command lines.
            await RunAsync("chpasswd", [.. image, "--encrypted"], $"{user.Name}:{user.PasswordHash}\n", cancel);
            _unsynced.AddDirectory(files.Resolve("/etc"));
        }
    }

    private async Task AddUserAsync(IReadOnlyList<string> arguments, CancellationToken cancel)
    {
        try
        {
            await RunAsync("useradd", arguments, "", cancel);
        }
        catch (CloudInitException failure) when (failure.InnerException is Win32Exception missing)
        {
            // BusyBox has only adduser, which lacks several of the options and cannot work on an image.
            throw new CloudInitException(
                $"a new user needs useradd, which does not run: {missing.Message}; install the package shadow (Alpine) or passwd (Debian)",
                missing);
        }
    }

    /// <summary>The keys arrive even if their record cannot be read or written, so that the administrator can repair it.</summary>
    private async Task SetKeysAsync(ListedKeys keys, KeySetup setup, CancellationToken cancel)
    {
        TryQuietly($"file {setup.RecordPath}", setup.Read);
        foreach (var plan in keys.Plan(setup.Recorded))
        {
            TryQuietly($"file {setup.RecordPath}", () => setup.Record(plan.User, plan.Meanwhile));
            await TryAsync($"keys of user {plan.User}", () => SetKeysAsync(plan, setup, cancel));
        }
    }

    private async Task SetKeysAsync(KeyPlan plan, KeySetup setup, CancellationToken cancel)
    {
        if (FindUser(plan.User) is not null)
        {
            await setup.ChangeAsync(plan, cancel);
        }
        else if (plan.Change.Listed.Length > 0)
        {
            throw new CloudInitException($"there is no user {plan.User}; add it under users");
        }

        setup.Record(plan.User, plan.Afterwards);
        if (plan.KeepsUnlisted)
        {
            KeepsUnlistedKeys = true;
            log($"keys of user {plan.User}: those that the text lacks still log in, because it may be misread: correct the lines above");
        }
    }

    private UserEntry? FindUser(string name) => Users().TryFindUser(name) is { } found && found.Name == name && !name.All(char.IsAsciiDigit) ? found : null;

    private UserDatabase Users() => new(files.Resolve("/etc/passwd"), files.Resolve("/etc/group"));

    private Task Write(ConfigFile file) => Write(file.Path, file.Content.AsSpan(), file.Mode, file.Owner?.FindIds(Users()));

    private Task Write(string path, string text) => Write(path, RawText.Encode(text), Readable);

    /// <summary>Writes a file. It keeps its directory open, because users that own the directory could otherwise redirect root to another one.</summary>
    private Task Write(string path, ReadOnlySpan<byte> content, UnixFileMode mode, (uint? User, uint? Group)? owner = null)
    {
        using var directory = HeldPath.OpenDirectory(files.Resolve(Path.GetDirectoryName("/" + path.TrimStart('/'))!), Enterable);
        AtomicFile.Write($"{directory.Path}/{Path.GetFileName(path)}", content, mode, Durability.OldOrNew, prepare: handle =>
        {
            if (owner is { } named)
            {
                using var file = HeldPath.Open($"/proc/self/fd/{handle.DangerousGetHandle()}");
                file.SetOwner(named.User, named.Group);
            }
        });
        _unsynced.AddDirectory(directory.Target);
        return Task.CompletedTask;
    }

    /// <param name="path">The file to change.</param>
    /// <param name="origin">The file to copy if <paramref name="path"/> does not exist.</param>
    /// <param name="values">The new values.</param>
    private Task SetVariables(string path, string origin, ImmutableSortedDictionary<string, string> values)
    {
        string? source = new[] { path, origin }.Select(files.Resolve).FirstOrDefault(File.Exists);
        byte[] before = source is null ? [] : InputBytes.Read(source, TextFile.SettingsLimit);
        byte[] after = RawText.Encode(VariableLines.Set(KeptBytes.DecodeFile(before, source ?? path), values));
        bool isUnchanged = source == files.Resolve(path) && before.AsSpan().SequenceEqual(after);
        return isUnchanged ? Task.CompletedTask : Write(path, after, Readable);
    }

    // ---- units ----

    /// <summary>Sets up the units. All files are written, and the unit manager has read them, before the first unit is started.</summary>
    private async Task SetUnitsAsync(ImmutableArray<ConfigUnit> units, CancellationToken cancel)
    {
        var written = units;
        units = HasOwnFile(DaemonUnits.Etcd) && !HasOwnFile(DaemonUnits.Etcd2) ? DaemonUnits.WithOneEtcd(units) : units;
        if (written.Any(unit => unit.Name == DaemonUnits.Etcd && DaemonUnits.HasSettings(unit) && !units.Contains(unit)))
        {
            log("warning: coreos.etcd has no effect, because the text starts etcd2.service: move its settings to coreos.etcd2");
        }

        units = DaemonUnits.WithLastingSettings(units, path => File.Exists(files.Of(path)));
        units = IsUnitd ? DaemonUnits.ForUnitd(units) : units;
        var present = units.Where(unit => !unit.IsOptional || HasOwnFile(unit.Name)).ToArray();
        foreach (var unit in present)
        {
            await TryAsync($"unit {unit.Name}", () => WriteUnitAsync(unit));
        }

        foreach (var unit in present.Where(DaemonUnits.HasSettings))
        {
            WarnOfOverrides(unit.Name);
        }

        // systemd would read all units again for each one. One reload follows below.
        string[] withoutReload = IsUnitd ? [] : ["--no-reload"];
        foreach (var unit in present.Where(unit => unit.IsEnabled && !unit.IsNetwork))
        {
            string[] enable = ["enable", "--force", .. unit.IsRuntime && !IsUnitd ? ["--runtime"] : (string[])[], unit.Name];
            await TryAsync($"enable {unit.Name}", () => files.IsThisMachine
                ? RunAsync(manager[0], [.. manager[1..], .. enable, .. withoutReload], "", cancel)
                : RunAsync("systemctl", ["--root=" + files.Resolve("/"), .. enable], "", cancel));
        }

        // A unit may rely on the files, and its start may take for ever.
        Sync(present);
        if (!files.IsThisMachine)
        {
            return;
        }

        if (present.Length > 0)
        {
            await TryAsync("daemon-reload", () => RunAsync(manager[0], [.. manager[1..], "daemon-reload"], "", cancel));
        }

        if (present.Any(unit => unit.IsNetwork))
        {
            await TryAsync("restart systemd-networkd.service", () => RunAsync(manager[0], [.. manager[1..], "restart", "systemd-networkd.service"], "", cancel));
        }

        foreach (var unit in present.Where(unit => unit.Command.Length > 0 && !unit.IsNetwork))
        {
            await TryAsync($"{unit.Command} {unit.Name}", () => RunAsync(manager[0], [.. manager[1..], unit.Command, unit.Name], "", cancel));
        }
    }

    /// <summary>The override stays, because the administrator of this machine may mean it.</summary>
    private void WarnOfOverrides(string unit)
    {
        try
        {
            foreach (string warning in new OverriddenSettings(files, unit).Describe())
            {
                log($"unit {unit}: warning: {warning}");
            }
        }
        catch (Exception unreadable) when (IsOfStep(unreadable))
        {
            log($"unit {unit}: warning: cannot tell whether other files override its settings: {unreadable.Reason()}");
        }
    }

    /// <summary>Only a failure gets a line, because scripts read the steps.</summary>
    private void Sync(ConfigUnit[] units)
    {
        try
        {
            // The links of masked and enabled units are in this directory and in those below it.
            string links = files.Resolve(_unitDirectories[0]);
            if (units.Length > 0 && Directory.Exists(links))
            {
                _unsynced.AddDirectory(links);
                Array.ForEach(Directory.GetDirectories(links, "*.wants"), _unsynced.AddDirectory);
                Array.ForEach(Directory.GetDirectories(links, "*.requires"), _unsynced.AddDirectory);
            }

            _unsynced.Sync();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _hasFailed = true;
            log($"sync: {failure.Message}");
        }
    }

    /// <summary>True if the unit is installed, and is not only another name for a unit.</summary>
    private bool HasOwnFile(string unit) =>
        _unitDirectories.Any(directory => new FileInfo(files.Of($"{directory}/{unit}")) is { Exists: true, LinkTarget: null });

    private async Task WriteUnitAsync(ConfigUnit unit)
    {
        string path = $"/{(unit.IsRuntime ? "run" : "etc")}/systemd/{(unit.IsNetwork ? "network" : "system")}/{unit.Name}";
        string place = files.Of(path);
        if (unit.IsMasked)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(place)!);
            File.Delete(place);
            File.CreateSymbolicLink(place, "/dev/null");
        }
        else if (new FileInfo(place).LinkTarget == "/dev/null")
        {
            File.Delete(place);
        }

        if (unit.Content.Length > 0 && !unit.IsMasked)
        {
            await Write(path, unit.Content);
        }

        foreach (var (name, content) in unit.DropIns)
        {
            await Write($"{path}.d/{name}", content);
        }
    }
}
