using System.CommandLine;
using Coreutil.CloudInit;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.CloudInit;

/// <summary>Sets up this machine from one file: a cloud-config or a script.</summary>
internal static class CloudInitApplet
{
    /// <summary>The upstream release with the same behaviour.</summary>
    private const string CompatibleVersion = "1.14.0";

    public static Applet Declaration { get; } = new()
    {
        Name = "coreos-cloudinit",
        Summary = "set up this machine from a cloud-config file or a script",
        ManSection = 8,
        CreateCommand = context => CreateCommand(PlainWriter.Guard(context)),
        Style = GoUsageStyle.Instance,
    };

    private static RootCommand CreateCommand(AppletContext context)
    {
        var file = new Option<string>("--from-file") { Description = "Read user-data from provided file" };
        var url = new Option<string>("--from-url") { Description = "Download user-data from provided url" };
        var drive = new Option<string>("--from-configdrive") { Description = "Read data from provided cloud-drive directory" };
        var validate = new Option<bool>("--validate") { Description = "Validate the user-data but do not apply it to the system" };
        var root = new Option<string>("--root") { Description = "Write below this directory and start nothing", DefaultValueFactory = _ => "/" };
        var workspace = new Option<string>("--workspace") { Description = "Base directory coreos-cloudinit should use to store data", DefaultValueFactory = _ => "/var/lib/coreos-cloudinit" };
        var ignoreFailure = new Option<bool>("--ignore-failure") { Description = "Exits with 0 status in the event of malformed input from user-data" };
        var version = new Option<bool>("--version") { Description = "Print the version and exit" };
        var command = new RootCommand(Declaration.Summary);
        // Go's flag package handles -h itself. Remove the options that the framework adds.
        command.Options.Clear();
        foreach (var option in (Option[])[file, url, drive, validate, root, workspace, ignoreFailure, version])
        {
            command.Options.Add(option);
        }

        command.SetAction((parsed, cancel) =>
        {
            if (parsed.GetValue(version))
            {
                context.Out.WriteLine($"coreos-cloudinit {CompatibleVersion}");
                return Task.FromResult(ExitCode.Success);
            }

            UserDataSource? source = parsed.GetValue(file) is { Length: > 0 } path ? new UserDataSource.LocalFile(path)
                : parsed.GetValue(url) is { Length: > 0 } address ? new UserDataSource.Download(address)
                : parsed.GetValue(drive) is { Length: > 0 } directory ? new UserDataSource.ConfigDrive(directory)
                : null;
            if (source is null)
            {
                context.Out.WriteLine("Provide at least one of --from-file, --from-url or --from-configdrive");
                return Task.FromResult(ExitCode.Usage);
            }

            return CloudInitCommand.RunAsync(context, new()
            {
                Source = source,
                IsValidation = parsed.GetValue(validate),
                Root = parsed.GetRequiredValue(root),
                Workspace = parsed.GetRequiredValue(workspace),
                IgnoresFaults = parsed.GetValue(ignoreFailure),
            }, cancel);
        });
        return command;
    }
}
