using System.CommandLine;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Coreutil.Confd;
using Coreutil.Confd.Logging;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Logging;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Confd;

/// <summary>Reads confd.toml, sets up the log and runs the processor.</summary>
internal static class ConfdCommand
{
    public static async Task<int> RunAsync(AppletContext context, ConfdFlags flags, ParseResult parsed, CancellationToken cancel)
    {
        if (flags.AsksForVersion(parsed))
        {
            await context.Out.WriteLineAsync($"confd {ConfdApplet.CompatibleVersion} (Git SHA: coreutil {ProgramVersion.Current}, Go Version: none)".AsMemory(), cancel);
            return ExitCode.Success;
        }

        using var early = LineLoggerProvider.CreateFactory(context.Error, LineFormatOf(context), LogLevel.Information, context.Time);
        try
        {
            var toml = ConfdToml.Load(flags.ConfigFile(parsed), flags.IsForkForm(parsed));
            var settings = flags.Settings(parsed, toml, context);
            var format = settings.IsForkForm && flags.OfFork.LogsJson(parsed, toml) ? JsonLine : LineFormatOf(context);
            var level = LevelOf(flags.LogLevel(parsed, toml));
            using var logs = LineLoggerProvider.CreateFactory(context.Error, WithoutPasswords(format), level, context.Time);
            var log = logs.CreateLogger("confd");
            if (flags.NamesConfigFile(parsed))
            {
                CheckConfigFile(flags.ConfigFile(parsed), settings, log);
            }

            CheckKeyring(flags.SecretKeyring(parsed, toml), log);
            Warn(flags.Warnings(parsed, toml, settings, context), log);
            if (flags.AsksForValidation(parsed))
            {
                return new Validation(settings, toml, log).Run(flags.OfFork.Resource(parsed));
            }

            if (flags.OfFork.Resource(parsed) is not null)
            {
                throw new ConfdException("--resource needs --validate or --check-config, because a run handles all resources");
            }

            Warn(toml.Findings(settings.Backend).Select(finding => finding.Text), log);
            if (toml.Refusals(settings).ToArray() is [_, ..] refusals)
            {
                throw new ConfdException(string.Join("; ", refusals));
            }

            return await ProcessAsync(settings, flags.AsksForDiff(parsed) ? context.Out : null, log, context.Time, cancel);
        }
        catch (ConfdException fault)
        {
            early.CreateLogger("confd").Fatal(NodeAddress.WithoutPasswords(fault.Message));
            return ExitCode.Failure;
        }
    }

    /// <summary>Upstream confd runs without a missing file and has no warning for it, so its form only gets a note.</summary>
    private static void CheckConfigFile(string path, ConfdSettings settings, ILogger log)
    {
        if (File.Exists(path))
        {
            return;
        }

        if (settings.IsForkForm)
        {
            throw new ConfdException($"the config file {path} is missing: correct --config-file or CONFD_CONFIG_FILE");
        }

        log.ConfigFileMissing(path);
    }

    private static LineFormat WithoutPasswords(LineFormat format) =>
        (now, level, category, message) => format(now, level, category, NodeAddress.WithoutPasswords(message));

    private static void Warn(IEnumerable<string> warnings, ILogger log)
    {
        foreach (string warning in warnings)
        {
            log.Warn(warning);
        }
    }

    /// <summary>Runs the processor. SIGHUP makes a long-running confd reload its configuration. It ends a single pass, as it ends other programs.</summary>
    private static async Task<int> ProcessAsync(ConfdSettings settings, TextWriter? diff, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        using var processor = new ConfdProcessor(settings, log, time, diff);
        using var hangUp = settings.IsOneTime ? null : PosixSignalRegistration.Create(PosixSignal.SIGHUP, received =>
        {
            received.Cancel = true;
            processor.Reload();
        });
        return await processor.RunAsync(cancel);
    }

    /// <summary>
    /// Checks the -secret-keyring option. As in upstream confd, a missing file is a fatal error. An existing keyring has no effect, so a warning is logged.
    /// </summary>
    private static void CheckKeyring(string path, ILogger log)
    {
        if (path.Length > 0)
        {
            _ = File.Exists(path) ? path : throw new ConfdException($"open {path}: {Permission.WhyNotFound(path)}");
            log.KeyringUnused();
        }
    }

    /// <summary>Returns the log format (confd.md §2): time, host, invoked name with process ID, level, message.</summary>
    private static LineFormat LineFormatOf(AppletContext context)
    {
        string source = $"{System.Environment.MachineName} {context.InvokedAs}[{System.Environment.ProcessId}]";
        return (now, level, _, message) => $"{Rfc3339(now)} {source}: {NameOf(level)} {message}";
    }

    /// <summary>A line with the fields and levels of Go's log/slog, which the fork uses.</summary>
    private static string JsonLine(DateTimeOffset now, LogLevel level, string category, string message)
    {
        string name = level switch
        {
            LogLevel.Critical => "ERROR",
            LogLevel.Warning => "WARN",
            _ => NameOf(level),
        };
        var text = JsonEncodedText.Encode(Encoding.UTF8.GetBytes(message), JavaScriptEncoder.UnsafeRelaxedJsonEscaping);
        return $$"""{"time":"{{Rfc3339(now)}}","level":"{{name}}","msg":"{{text}}"}""";
    }

    private static string Rfc3339(DateTimeOffset now) => now.Offset == TimeSpan.Zero
        ? now.ToString("yyyy-MM-ddTHH:mm:ss'Z'", CultureInfo.InvariantCulture)
        : now.ToString("yyyy-MM-ddTHH:mm:sszzz", CultureInfo.InvariantCulture);

    private static string NameOf(LogLevel level) => level switch
    {
        LogLevel.Critical => "FATAL",
        LogLevel.Error => "ERROR",
        LogLevel.Warning => "WARNING",
        LogLevel.Information => "INFO",
        _ => "DEBUG",
    };

    private static LogLevel LevelOf(string name) => name.ToUpperInvariant() switch
    {
        "PANIC" or "FATAL" => LogLevel.Critical,
        "ERROR" => LogLevel.Error,
        "WARN" or "WARNING" => LogLevel.Warning,
        "INFO" => LogLevel.Information,
        "DEBUG" or "TRACE" => LogLevel.Debug,
        _ => throw new ConfdException($"not a valid level: \"{name}\""),
    };
}
