using System.Collections.Immutable;
using Coreutil.Core.Go;
using Coreutil.Etcd.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Applets.Etcd;

// The flags of etcd 3 that have an effect, except those for TLS.
internal sealed partial record EtcdSettings
{
    /// <summary>Upstream etcd's shortest interval for reports of progress.</summary>
    private const int ShortestIntervalMilliseconds = 100;

    private static EtcdConfig AddFlagsOfEtcd3(EtcdConfig config, Dictionary<string, string> given) => config with
    {
        ListenClientUrls = [.. config.ListenClientUrls, .. UrlsIfAny(given, "listen-client-http-urls")],
        ListenMetricsUrls = UrlsIfAny(given, "listen-metrics-urls"),
        ServesV2Keys = Flag(given, "enable-v2"),
        ServesGateway = Flag(given, "enable-grpc-gateway"),
        WatchProgressInterval = Interval(given, "watch-progress-notify-interval") ?? config.WatchProgressInterval,
        CorruptionCheckInterval = Interval(given, "corrupt-check-time") ?? config.CorruptionCheckInterval,
        MaximumStreams = Count(given, "max-concurrent-streams") is > 0 and var streams ? streams : config.MaximumStreams,
        KeepsLearners = Flag(given, "keep-learners"),
        MaximumLearners = Count(given, "max-learners") is > 0 and var learners ? learners : config.MaximumLearners,
        TokenLifetime = ToTokenLifetime(given),

        // Upstream etcd also takes its default for a cost that bcrypt does not have.
        PasswordCost = Count(given, "bcrypt-cost") is >= 4 and <= 31 and var cost ? cost : config.PasswordCost,
    };

    private static TokenLifetime? ToTokenLifetime(Dictionary<string, string> given)
    {
        var options = List(given, "auth-token");
        if (options is ["simple", ..])
        {
            int seconds = Count(given, "auth-token-ttl");
            return seconds > 0 ? new(TimeSpan.FromSeconds(seconds), IsRenewedByUse: true) : null;
        }

        string ttl = options.LastOrDefault(option => option.StartsWith("ttl=", StringComparison.Ordinal), "ttl=5m")["ttl=".Length..];
        return options is ["jwt", ..] && GoDuration.TryParse(ttl, out var length) && length > TimeSpan.Zero
            ? new(length, IsRenewedByUse: false)
            : throw new FormatException("--auth-token must be simple, or jwt with options such as jwt,ttl=10m");
    }

    private static EtcdLog ToLog(Dictionary<string, string> given)
    {
        var level = Flag(given, "debug") ? LogLevel.Debug : EtcdLog.FindLevel(Text(given, "log-level"));
        return new(level ?? LogLevel.Information, IsJson: Text(given, "log-format") == "json", List(given, "log-outputs"));
    }

    /// <summary>Returns null for 0, which selects the default.</summary>
    private static TimeSpan? Interval(Dictionary<string, string> given, string name) =>
        GoDuration.TryParse(Text(given, name), out var interval) && interval > TimeSpan.Zero
            ? TimeSpan.FromMilliseconds(Math.Clamp(interval.TotalMilliseconds, ShortestIntervalMilliseconds, int.MaxValue))
            : null;

    private static ImmutableArray<Uri> UrlsIfAny(Dictionary<string, string> given, string name) =>
        given.ContainsKey(name) ? Urls(given, name) : [];
}
