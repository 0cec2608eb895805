using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Backups.Work;

namespace Coreutil.Applets.DataTask;

/// <summary>The process for one step of a backup, a restore or a move, and for a <see cref="StartGuard"/>.</summary>
internal static class DataTaskApplet
{
    public static Applet Declaration { get; } = new()
    {
        Name = "data-task",
        Summary = "backs up or restores the data of one of fleet's units",
        ManSection = 8,
        IsHidden = true,
        CreateCommand = CreateCommand,
    };

    private static Command CreateCommand(AppletContext context)
    {
        var directory = new Argument<string>("DIR") { Description = "directory with the order of fleetd" };
        var thaws = new Option<bool>("--thaw") { Description = "only thaw what the task has left frozen, and check the guards in DIR" };
        var root = new Command(Declaration.Name, Declaration.Summary) { directory, thaws };
        root.SetAction(async (parsed, cancel) =>
        {
            if (await RunAsync(parsed.GetRequiredValue(directory), parsed.GetValue(thaws), context.Time, cancel) is not { } error)
            {
                return ExitCode.Success;
            }

            context.Error.WriteLine($"{Declaration.Name}: {error}");
            return ExitCode.Failure;
        });
        return root;
    }

    private static async Task<string?> RunAsync(string directory, bool onlyThaws, TimeProvider time, CancellationToken cancel)
    {
        try
        {
            var work = new DataWork(directory, time);
            work.Thaw();
            return onlyThaws ? StartGuard.FindVanished(directory) : await work.RunAsync(cancel);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return failure.Message;
        }
    }
}
