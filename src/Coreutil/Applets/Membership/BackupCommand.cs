using System.CommandLine;
using Coreutil.Cluster.Backups;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Membership;

/// <summary>Makes a backup. Standard output contains only its path, so that a script can copy it.</summary>
internal static class BackupCommand
{
    /// <summary>The daily service does not try again after this code, because each attempt would displace an older backup.</summary>
    private const int NotUploaded = 3;

    /// <summary>Receives the directory, or null for the usual one.</summary>
    public delegate Task<BackupResult> Run(BackupSteps steps, ParseResult parsed, string? directory, CancellationToken cancel);

    public static Command Create(AppletContext context, string applet, string usualDirectory, Run run, bool canRepair = false)
    {
        var directory = DirectoryArgument($"the directory that collects the backups (default: {usualDirectory})");
        var keep = new Option<int?>("--keep") { Description = "delete this machine's older backups in DIR, so that this many stay" };
        var command = new Command("backup", "save etcd's data and the cluster's key files in a new folder of DIR") { directory, keep };
        var repairs = new Option<bool>("--repair") { Description = "upload again what the repository has lost, and check all its data" };
        var forgets = new Option<bool>("--forget-damaged") { Description = "repair, and delete the snapshots that still lack files" };
        Array.ForEach<Option>(canRepair ? [repairs, forgets] : [], command.Add);
        command.SetAction(async (parsed, cancel) =>
        {
            if (parsed.GetValue(keep) < 1)
            {
                context.Error.WriteLine($"{applet}: --keep must be at least 1, because the new backup stays");
                return ExitCode.Usage;
            }

            BackupResult? result = null;
            int code = await ClusterCommand.TryAsync(context, applet, async () => result = await RunAsync(parsed, cancel), cancel);
            return result?.UploadError is null ? code : NotUploaded;
        });
        return command;

        async Task<BackupResult> RunAsync(ParseResult parsed, CancellationToken cancel)
        {
            bool forgetsDamaged = parsed.GetValue(forgets);
            var steps = new BackupSteps(parsed.GetValue(keep), context.Progress, context.Time)
            {
                Options = new() { Repairs = parsed.GetValue(repairs) || forgetsDamaged, ForgetsDamaged = forgetsDamaged },
            };
            var result = await run(steps, parsed, FullPathOf(parsed.GetValue(directory)), cancel);
            Array.ForEach(result.Deleted, old => context.Error.WriteLine($"{applet}: deleted {old}"));
            foreach (string upload in result.MissingUploads)
            {
                context.Error.WriteLine(
                    $"{applet}: warning: the backup lacks the upload {upload}, so older backups stay: deploy its directory again");
            }

            TellUpload(context, applet, result);
            context.Out.WriteLine(result.Location);
            return result;
        }
    }

    public static void TellUpload(AppletContext context, string applet, BackupResult result)
    {
        Tell("saved the backup of the cluster as the snapshot", result.Snapshot);
        Tell("warning:", result.Warning);
        Tell("the backup could not be uploaded:", result.UploadError);

        void Tell(string beginning, string? text)
        {
            if (text is not null)
            {
                context.Error.WriteLine($"{applet}: {beginning} {text}");
            }
        }
    }

    public static Argument<string?> DirectoryArgument(string description) =>
        new("DIR") { Description = description, Arity = ArgumentArity.ZeroOrOne };

    /// <exception cref="BackupException">The argument is empty, as from a variable that is not set.</exception>
    public static string? FullPathOf(string? directory) => directory switch
    {
        null => null,
        "" => throw new BackupException("DIR is empty: name a directory, or leave the argument out"),
        _ => Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory)),
    };
}
