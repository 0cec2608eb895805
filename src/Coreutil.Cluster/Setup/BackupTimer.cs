using System.Collections.Immutable;
using Coreutil.CloudInit;

namespace Coreutil.Cluster.Setup;

/// <summary>The units that make the daily backup of a member.</summary>
internal static class BackupTimer
{
    public const string Service = "coreutil-backup.service";
    public const string Timer = "coreutil-backup.timer";

    /// <summary>Returns no unit if the administrator has masked the timer.</summary>
    /// <param name="program">The path of the program, if the machine does not have the packaged units. Null: use these units.</param>
    public static ImmutableArray<ConfigUnit> For(bool isWorker, string? program)
    {
        if (new FileInfo($"{Installation.UnitDirectory}/{Timer}").LinkTarget == "/dev/null")
        {
            return [];
        }

        if (isWorker)
        {
            bool wasMember = File.Exists($"{Installation.UnitDirectory}/timers.target.wants/{Timer}");
            return wasMember ? [new() { Name = Timer, Command = "stop" }, new() { Name = Timer, Command = "disable" }] : [];
        }

        var timer = new ConfigUnit { Name = Timer, IsEnabled = true, Command = "start" };
        if (program is null)
        {
            return [timer];
        }

        string service = InstalledServices.PackagedUnit(Service)
            .Replace(InstalledServices.PackagedProgram, program, StringComparison.Ordinal);
        return [new() { Name = Service, Content = service }, timer with { Content = InstalledServices.PackagedUnit(Timer) }];
    }
}
