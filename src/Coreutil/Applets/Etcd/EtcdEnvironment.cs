namespace Coreutil.Applets.Etcd;

/// <summary>The messages about environment variables that upstream etcd logs at startup. They show which variables are used.</summary>
internal static class EtcdEnvironment
{
    private const string Prefix = "ETCD_";

    /// <summary>Returns the messages, and whether they are warnings.</summary>
    public static IEnumerable<(string Line, bool IsWarning)> Remarks(IReadOnlyDictionary<string, string> environment, IReadOnlyDictionary<string, string> flags)
    {
        var known = EtcdFlags.All.ToDictionary(flag => flag.Variable, StringComparer.Ordinal);
        foreach (var (name, value) in environment.Where(variable => variable.Key.StartsWith(Prefix, StringComparison.Ordinal)).OrderBy(variable => variable.Key, StringComparer.Ordinal))
        {
            // Do not log the value of an unknown variable. It may be a password, such as ETCD_ROOT_PASSWORD of some container images.
            yield return known.TryGetValue(name, out var flag) && value.Length > 0
                ? Describe(flag, value, flags)
                : ($"flags: unrecognized environment variable {name}", true);
        }
    }

    private static (string Line, bool IsWarning) Describe(EtcdFlag flag, string value, IReadOnlyDictionary<string, string> flags)
    {
        string recognized = $"flags: recognized environment variable {flag.Variable}";
        if (flags.ContainsKey(flag.Name))
        {
            return ($"{recognized}, but unused: shadowed by corresponding flag ", false);
        }

        // One of the flags with a note is a password.
        return (flag.Note is null ? $"flags: recognized and used environment variable {flag.Variable}={value}" : recognized, false);
    }
}
