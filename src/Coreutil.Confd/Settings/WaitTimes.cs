using Coreutil.Core.Go;

namespace Coreutil.Confd.Settings;

/// <summary>
/// Defines how changes are collected into one run. After a change, the run waits until nothing has changed for <see cref="Quiet"/>. It starts at the latest
/// when <see cref="Longest"/> has passed since the first change.
/// </summary>
public sealed record WaitTimes(TimeSpan Quiet, TimeSpan Longest)
{
    /// <summary>As in consul-template, the default maximum is four times the minimum.</summary>
    private const int UsualFactor = 4;

    /// <summary>Parses <c>min:max</c> or <c>min</c>, with durations in Go's format: <c>200ms:2s</c>.</summary>
    public static WaitTimes Parse(string text)
    {
        string[] parts = text.Split(':');
        if (parts.Length > 2 || !GoDuration.TryParse(parts[0], out var quiet) || quiet < TimeSpan.Zero)
        {
            throw Refused(text);
        }

        var longest = quiet * UsualFactor;
        if (parts.Length == 2 && (!GoDuration.TryParse(parts[1], out longest) || longest < quiet))
        {
            throw Refused(text);
        }

        return new WaitTimes(quiet, longest);
    }

    /// <summary>Returns the times for a minimum alone.</summary>
    public static WaitTimes AfterQuiet(TimeSpan quiet) => new(quiet, quiet * UsualFactor);

    /// <summary>Returns the longer times, for resources that share a run.</summary>
    public static WaitTimes? Longer(WaitTimes? one, WaitTimes? other) => (one, other) switch
    {
        (null, _) => other,
        (_, null) => one,
        _ => new WaitTimes(Max(one.Quiet, other.Quiet), Max(one.Longest, other.Longest)),
    };

    private static TimeSpan Max(TimeSpan one, TimeSpan other) => one > other ? one : other;

    private static ConfdException Refused(string text) => new($"wait \"{text}\" is not of the form min:max, such as 200ms:2s");
}
