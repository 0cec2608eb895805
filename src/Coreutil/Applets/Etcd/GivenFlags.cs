using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;

namespace Coreutil.Applets.Etcd;

/// <summary>Joins the command line, the variables and the file of <c>--config-file</c> into one value for each flag.</summary>
internal sealed class GivenFlags
{
    /// <summary>
    /// Upstream etcd ignores all flags beside a file. These and the flags for security count unless the file has them, because the packaged
    /// service sets some, and a file of etcd 3 cannot know the others.
    /// </summary>
    private static readonly string[] _keptBesideFile =
    [
        "config-file", "data-dir", "enable-v3", "keep-learners", "event-window", "corruption-check-interval", "history-bytes",
        "max-key-bytes", "max-watches", "accept-loss-after",
    ];

    private static readonly (string Name, string Value)[] _defaultsOfFile =
    [
        ("enable-v3", "true"), ("keep-learners", "true"),
        ("listen-client-urls", "http://localhost:2379"), ("advertise-client-urls", "http://localhost:2379"),
        ("listen-peer-urls", "http://localhost:2380"), ("initial-advertise-peer-urls", "http://localhost:2380"),
    ];

    public Dictionary<string, string> Values { get; private set; } = [];

    public List<string> Warnings { get; } = [];

    /// <summary>One line for each flag that has nothing to do.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>True if the command line or a variable has a flag that etcd 2.3 lacks.</summary>
    public bool HasFlagOfEtcd3 { get; private set; }

    /// <exception cref="FormatException">A value is wrong, or a flag is refused.</exception>
    public void Read(IReadOnlyDictionary<string, string> flags, Func<string, string?> variable)
    {
        Values = new(flags, StringComparer.Ordinal);
        var variables = AddVariables(variable);
        HasFlagOfEtcd3 = Values.Keys.Any(Etcd3Flags.Has);
        if (Values.GetValueOrDefault("config-file") is { Length: > 0 } path)
        {
            ReplaceByFile(path);
        }

        foreach (var flag in variables)
        {
            if (Values.TryGetValue(flag.Name, out string? value) && EtcdFlagValues.Refuse(flag.Name, value) is { } reason)
            {
                throw new FormatException($"invalid value {GoQuote.Quote(value)} for {flag.Variable}: {reason}");
            }
        }

        JudgeFlags();
        NormalizeFlagsOfEtcd3();
    }

    private static bool IsOn(EtcdFlag flag, string value) =>
        flag.Kind == EtcdFlagKind.Boolean ? GoFlags.ParseBoolean(value) == true : value.Length > 0;

    /// <summary>A flag has priority over its variable. An empty variable counts as unset.</summary>
    private List<EtcdFlag> AddVariables(Func<string, string?> variable)
    {
        List<EtcdFlag> added = [];
        foreach (var flag in EtcdFlags.All)
        {
            if (variable(flag.Variable) is { Length: > 0 } value && Values.TryAdd(flag.Name, value))
            {
                added.Add(flag);
            }
        }

        return added;
    }

    private void ReplaceByFile(string path)
    {
        var others = Values;
        Values = new ConfigFile(path, warning => Warnings.Add($"flags: {warning}")).Read();
        foreach (var flag in EtcdFlags.All.Where(flag => others.ContainsKey(flag.Name)))
        {
            if (flag.IsForSecurity || _keptBesideFile.Contains(flag.Name))
            {
                Values.TryAdd(flag.Name, others[flag.Name]);
            }

            if (Values.GetValueOrDefault(flag.Name) != others[flag.Name])
            {
                Warnings.Add($"flags: --{flag.Name} and {flag.Variable} have no effect beside --config-file: set it in {path}");
            }
        }

        foreach (var (name, value) in _defaultsOfFile)
        {
            Values.TryAdd(name, value);
        }
    }

    /// <summary>Names all refused flags at once, so that one correction is enough.</summary>
    private void JudgeFlags()
    {
        List<string> refusals = [];
        foreach (var flag in EtcdFlags.All.Where(flag => Values.ContainsKey(flag.Name)))
        {
            if (flag.Kind == EtcdFlagKind.Ignored)
            {
                Warnings.Add($"flags: flag \"-{flag.Name}\" is no longer supported - ignoring.");
            }
            else if (flag.Note is not null)
            {
                Notes.Add($"flags: --{flag.Name} has no effect: {flag.Note}");
            }
            else if (flag.Remedy is not null && IsOn(flag, Values[flag.Name]))
            {
                refusals.Add($"--{flag.Name} is not supported: {flag.Remedy}");
            }
        }

        if (refusals.Count > 0)
        {
            throw new FormatException(string.Join("; ", refusals));
        }
    }

    /// <summary>Gives each flag its present name, and drops the empty ones.</summary>
    private void NormalizeFlagsOfEtcd3()
    {
        foreach (var flag in Etcd3Flags.All)
        {
            if (Values.Remove(flag.Name, out string? value) && value.Length > 0)
            {
                Values.TryAdd(flag.RenamedTo ?? flag.Name, value);
            }
        }
    }
}
