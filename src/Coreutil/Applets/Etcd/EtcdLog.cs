using System.Collections.Immutable;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Logging;
using Coreutil.Etcd.Api;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Etcd;

/// <summary>The level, the form and the targets of the daemon's log.</summary>
internal sealed record EtcdLog(LogLevel Level, bool IsJson, ImmutableArray<string> Outputs)
{
    private static readonly (string Name, LogLevel Level)[] _levels =
    [
        ("debug", LogLevel.Debug), ("info", LogLevel.Information), ("warn", LogLevel.Warning), ("error", LogLevel.Error),
        ("fatal", LogLevel.Critical), ("panic", LogLevel.Critical), ("dpanic", LogLevel.Critical), ("warning", LogLevel.Warning),
    ];

    public static EtcdLog Default { get; } = new(LogLevel.Information, IsJson: false, ["default"]);

    public static LogLevel? FindLevel(string name)
    {
        int place = Array.FindIndex(_levels, known => known.Name.Equals(name, StringComparison.OrdinalIgnoreCase));
        return place < 0 ? null : _levels[place].Level;
    }

    public ILoggerFactory Open(AppletContext context)
    {
        LineFormat format = IsJson ? FormatJson : EtcdCommand.FormatLine;
        var writers = Outputs.Select(output => WriterOf(output, context)).DefaultIfEmpty(context.Error).Distinct();
        var providers = writers.Select(writer => new LineLoggerProvider(writer, format, TimeProvider.System));
        return new LoggerFactory(providers, new LoggerFilterOptions { MinLevel = Level });
    }

    private static TextWriter WriterOf(string output, AppletContext context) => output switch
    {
        "default" or "stderr" or "/dev/stderr" or "systemd/journal" => context.Error,
        "stdout" or "/dev/stdout" => context.Out,
        _ => TextWriter.Synchronized(new LogFile(output, context.Error)),
    };

    private static string FormatJson(DateTimeOffset now, LogLevel level, string category, string message) =>
        EtcdJson.FormatObject(json =>
        {
            json.WriteString("level"u8, _levels.First(known => known.Level >= level).Name);
            json.WriteString("ts"u8, now);
            json.WriteString("msg"u8, message);
        });

    /// <summary>Opens the file for each line, so that logrotate may move it. A line that it cannot take goes to the fallback.</summary>
    private sealed class LogFile(string path, TextWriter fallback) : TextWriter
    {
        private bool _hasFailed;

        public override Encoding Encoding => Encoding.UTF8;

        public override void WriteLine(string? value)
        {
            try
            {
                File.AppendAllText(path, $"{value}\n");
                _hasFailed = false;
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                if (!_hasFailed)
                {
                    fallback.WriteLine($"etcd: cannot write to {path} of --log-outputs, so the log continues here: {failure.Reason()}");
                }

                _hasFailed = true;
                fallback.WriteLine(value);
            }
        }
    }
}
