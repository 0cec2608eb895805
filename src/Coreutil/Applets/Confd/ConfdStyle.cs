using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;

namespace Coreutil.Applets.Confd;

/// <summary>
/// Reads both forms of a call: upstream's <c>confd -backend NAME</c>, and the fork's <c>confd NAME</c>. Flags count on both sides of a
/// word, because a dropped <c>-noop</c> would replace files. In the fork's form, its variables become flags here.
/// </summary>
internal sealed class ConfdStyle : GoUsageStyle
{
    protected override CommandLineReading Read(Command root, AppletContext context, IReadOnlyList<string> arguments)
    {
        var result = GoFlags.Parse(arguments, name => Find(root, name), isInterspersed: true);
        if (result is GoFlagResult.HelpRequested && arguments.Any(BackendNames.Supported.Contains))
        {
            ShowFlagsOfFork(root);
        }

        if (IsRefused(root, result) && TryDropTail(root, arguments) is { } head)
        {
            context.Error.WriteLine($"confd: the arguments from {GoQuote.Quote(head.Words[0])} on have no effect: remove them");
            return Answer(root, context, head);
        }

        if (result is not GoFlagResult.Parsed parsed)
        {
            return Answer(root, context, result);
        }

        var flags = parsed.Flags.ToList();
        string? refusal = Refuse(root, parsed);
        if (CallWords.BackendOf(parsed.Words) is not null)
        {
            refusal ??= AddVariables(root, context, flags);
        }

        if (refusal is not null)
        {
            context.Error.WriteLine($"confd: {refusal}");
            return new CommandLineReading.Answered(ExitCode.Usage);
        }

        var reading = Answer(root, context, parsed with { Flags = [.. flags.Where(flag => root.Options.Contains(flag.Option))] });
        return reading is CommandLineReading.Canonical canonical
            ? new CommandLineReading.Canonical([.. canonical.Arguments, "--", .. parsed.Words])
            : reading;
    }

    private static bool IsRefused(Command root, GoFlagResult result) =>
        result is GoFlagResult.Parsed parsed ? Refuse(root, parsed) is not null : result is GoFlagResult.Refused;

    private static string? Refuse(Command root, GoFlagResult.Parsed parsed) =>
        CallWords.BackendOf(parsed.Words) is { } backend ? RefuseForkForm(backend, parsed) : RefuseUpstreamForm(root, parsed);

    /// <summary>Reads only up to the first word, as upstream does. Returns null if that would lose a flag or the backend.</summary>
    private static GoFlagResult.Parsed? TryDropTail(Command root, IReadOnlyList<string> arguments)
    {
        if (GoFlags.Parse(arguments, name => Find(root, name)) is not GoFlagResult.Parsed { Words.IsEmpty: false } head)
        {
            return null;
        }

        bool losesFlag = head.Words.Any(word => word.StartsWith('-') && Find(root, word.TrimStart('-').Split('=')[0]) is not null);
        bool losesBackend = ValueOf(head.Flags, "backend") is null && CallWords.BackendOf(head.Words) is not null;
        return losesFlag || losesBackend || RefuseUpstreamForm(root, head) is not null ? null : head;
    }

    private static void ShowFlagsOfFork(Command root)
    {
        string[] names = [.. new ForkFlags().All.Select(option => option.Name)];
        foreach (var option in root.Options.Where(option => names.Contains(option.Name)))
        {
            option.Hidden = false;
        }
    }

    private static Option? Find(Command root, string name) => GoFlags.Find(root, name) ?? ForkFlags.FindRefused(name);

    private static string NameOf(GoFlagValue flag) => flag.Option.Name.TrimStart('-');

    private static bool IsOn(GoFlagValue flag) => flag.Value is not ("" or "false");

    private static string? ValueOf(ImmutableArray<GoFlagValue> flags, string name) =>
        flags.LastOrDefault(flag => NameOf(flag) == name).Value;

    private static bool IsOnlyOfFork(Command root, GoFlagValue flag) =>
        !root.Options.Contains(flag.Option) || new ForkFlags().All.Any(option => option.Name == flag.Option.Name);

    private static string? RefuseUpstreamForm(Command root, GoFlagResult.Parsed parsed)
    {
        if (parsed.Flags.Where(flag => IsOnlyOfFork(root, flag)).Select(NameOf).FirstOrDefault() is { } name)
        {
            return $"the flag -{name} needs a call of the form \"confd BACKEND\" in place of -backend";
        }

        // With the default backend in place of the misspelt one, the files would get the keys of another store.
        if (ValueOf(parsed.Flags, "backend") is null && parsed.Words is [var word, ..]
            && Spelling.Nearest(word, BackendNames.Supported) is { } meant)
        {
            return $"unknown backend {GoQuote.Quote(word)}, did you mean {meant}?";
        }

        return null;
    }

    private static string? RefuseForkForm(string backend, GoFlagResult.Parsed parsed)
    {
        if (!BackendNames.Supported.Contains(backend))
        {
            return BackendNames.Refusal(backend);
        }

        if (parsed.Words.Remove(backend) is [var stray, ..])
        {
            return $"{CallWords.Describe(stray)}; remove it";
        }

        if (ValueOf(parsed.Flags, "backend") is { } other && other != backend)
        {
            return $"the call names two backends, {backend} and {other}: remove one";
        }

        return parsed.Flags.Where(IsOn).Select(NameOf).FirstOrDefault(ForkRules.IsRefused) is { } name
            ? ForkRules.Refusal(name, $"--{name}")
            : null;
    }

    /// <summary>Puts the variables before the typed flags, because the last of equal flags counts. Returns a refusal, or null.</summary>
    private static string? AddVariables(Command root, AppletContext context, List<GoFlagValue> flags)
    {
        foreach (var (variable, name, value) in ForkFlags.Variables(context))
        {
            if (ForkRules.IsRefused(name))
            {
                return ForkRules.Refusal(name, variable);
            }

            string spelt = Find(root, name) is Option<bool> ? SwitchValueOf(value) : value;
            switch (GoFlags.Parse([$"--{name}={spelt}"], each => Find(root, each)))
            {
                case GoFlagResult.Parsed parsed:
                    flags.InsertRange(0, parsed.Flags);
                    break;
                case GoFlagResult.Refused refused:
                    return $"{variable}: {refused.Message}";
            }
        }

        return null;
    }

    /// <summary>The fork's library also knows yes and no.</summary>
    private static string SwitchValueOf(string value) => value.ToUpperInvariant() switch
    {
        "YES" => "true",
        "NO" => "false",
        _ => value,
    };
}
