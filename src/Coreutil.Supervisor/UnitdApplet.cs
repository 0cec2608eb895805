using System.CommandLine;
using System.Globalization;
using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Net;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor;

/// <summary>Runs unitd, which replaces systemd on hosts and in containers without it.</summary>
public static class UnitdApplet
{
    public const string DefaultStateDirectory = "/var/lib/unitd";
    public const string StateDirectoryVariable = "UNITD_STATE_DIR";
    private const string JournalLimitVariable = "UNITD_JOURNAL_LIMIT";

    public static Applet Declaration { get; } = new()
    {
        Name = "unitd",
        Summary = "supervise units on a host without systemd",
        ManSection = 8,
        CreateCommand = context => CreateCommand(PlainWriter.Guard(context)),
    };

    private static Command CreateCommand(AppletContext context)
    {
        var state = new Option<string>("--state-dir")
        {
            Description = $"socket, loaded units and journals ({StateDirectoryVariable})",
            DefaultValueFactory = _ => context.Variable(StateDirectoryVariable) ?? DefaultStateDirectory,
        };
        var units = new Option<string>("--units-dir") { Description = "where unit files loaded over the socket are kept (default: units in the state directory)" };
        var path = new Option<string>("--unit-path") { Description = "directories with unit files, separated by colons (default: those of systemd, where no systemd runs)" };
        var address = new Option<string>("--address") { Description = "COREOS_PRIVATE_IPV4 and COREOS_PUBLIC_IPV4 of units" };
        var bin = new Option<string>("--bin-dir") { Description = "first directory of the units' PATH" };
        var etcd = new Option<string>("--etcd-endpoint") { Description = "IP:PORT that makes etcd.service active when it answers", DefaultValueFactory = _ => "127.0.0.1:2379" };
        var journals = new Option<string>("--journal-limit") { Description = $"size of all journals together ({JournalLimitVariable})" };
        var main = new Argument<string[]>("UNIT") { Arity = ArgumentArity.ZeroOrMore, Description = "start only these units, print their output, and end with them" };
        var root = new Command(Declaration.Name, Declaration.Summary) { state, units, path, address, bin, etcd, journals, main };
        root.SetAction((parsed, cancel) =>
        {
            if (!IPEndPoint.TryParse(parsed.GetRequiredValue(etcd), out var endpoint))
            {
                context.Error.WriteLine($"unitd: --etcd-endpoint {parsed.GetValue(etcd)} is no IP:PORT");
                return Task.FromResult(ExitCode.Usage);
            }

            IPAddress? given = null;
            if (parsed.GetValue(address) is { } text && !IPAddress.TryParse(text, out given))
            {
                context.Error.WriteLine($"unitd: --address {text} is no IP address");
                return Task.FromResult(ExitCode.Usage);
            }

            string? size = parsed.GetValue(journals) ?? context.Variable(JournalLimitVariable);
            ulong? journalLimit = size is null ? null : SizeText.Parse(size);
            if (size is not null && journalLimit is not (>= UnitJournals.LeastOfAll and <= long.MaxValue))
            {
                context.Error.WriteLine(
                    $"unitd: --journal-limit or {JournalLimitVariable}: {size} is no size of at least 8M (use K, M or G)");
                return Task.FromResult(ExitCode.Usage);
            }

            string? guard = context.Variable(GuardProcess.Variable);
            if (guard is null)
            {
                return Task.FromResult(GuardStart.Run(context.ExecutablePath, context.Error, context.Time, cancel));
            }

            ExecutorImage.TryEnter(context.ExecutablePath, cancel);

            // The kernel has named the process after the image's descriptor, and scripts look for the name of the binary.
            File.WriteAllText("/proc/self/comm", Path.GetFileName(context.ExecutablePath));
            return UnitdCommand.RunAsync(
                context,
                new UnitdOptions
                {
                    StateDirectory = Path.GetFullPath(parsed.GetRequiredValue(state)),
                    UnitsDirectory = parsed.GetValue(units) is { } kept ? Path.GetFullPath(kept) : null,
                    UnitPath = [.. (parsed.GetValue(path) ?? "").Split(':', StringSplitOptions.RemoveEmptyEntries).Select(Path.GetFullPath)],
                    PackagePath = parsed.GetValue(path) is null ? UnitdOptions.DirectoriesOfSystemd : [],
                    MainUnits = [.. (parsed.GetValue(main) ?? []).Select(unit => UnitArgument.Complete(unit).Name)],
                    BinDirectory = parsed.GetValue(bin) ?? LinkDirectory.Of(context),
                    Address = given ?? LocalAddress.Main(),
                    EtcdEndpoint = endpoint,
                    JournalLimit = (long?)journalLimit,
                    GuardDescriptor = int.TryParse(guard, NumberStyles.None, CultureInfo.InvariantCulture, out int link) ? link : null,
                    Refusal = context.Variable(GuardProcess.RefusalVariable),
                },
                cancel);
        });
        return root;
    }
}

internal static class UnitdCommand
{
    internal static async Task<int> RunAsync(AppletContext context, UnitdOptions options, CancellationToken cancel)
    {
        try
        {
            using var server = new UnitdServer(options, Executor.Name, context.Time, line => context.Error.WriteLine($"unitd: {line}"));
            context.Error.WriteLine($"unitd: serving on {options.SocketPath}");
            await RunAsync(context, server, cancel);
            return ExitCode.Success;
        }
        catch (UnitdException refused)
        {
            context.Error.WriteLine($"unitd: {refused.Message}");
            return ExitCode.Failure;
        }
    }

    /// <summary>
    /// Runs the server. An unexpected failure kills the process without a normal shutdown. The guard then starts another unitd, which takes over the running
    /// units.
    /// </summary>
    private static async Task RunAsync(AppletContext context, UnitdServer server, CancellationToken cancel)
    {
        try
        {
            await server.RunAsync(context.Out, context.Error, cancel);
        }
        catch (Exception unforeseen) when (unforeseen is not UnitdException)
        {
            Environment.FailFast($"unitd: {unforeseen}", unforeseen);
        }
    }
}
