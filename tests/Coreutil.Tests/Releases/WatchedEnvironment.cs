using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Core.CommandLine;

namespace Coreutil.Tests.Releases;

/// <summary>An environment that notes each variable that an applet looks up. Its dictionary asks this comparer for the hash.</summary>
internal sealed class WatchedEnvironment : IEqualityComparer<string>
{
    private readonly ConcurrentBag<string> _asked = [];

    /// <param name="variables">Each one as NAME=VALUE.</param>
    public WatchedEnvironment(IEnumerable<string> variables)
    {
        var pairs = variables.Select(variable => variable.Split('=', 2));
        Context = new()
        {
            Out = TextWriter.Null,
            Error = TextWriter.Null,
            In = TextReader.Null,
            InvokedAs = "coreutil",
            ExecutablePath = "/proc/self/exe",
            Environment = pairs.ToImmutableDictionary(pair => pair[0], pair => pair[1], this),
        };
        _asked.Clear();
    }

    public AppletContext Context { get; }

    public IEnumerable<string> Entries(string applet) => _asked.Select(name => $"variable {applet} {name}");

    public bool Equals(string? x, string? y) => x == y;

    public int GetHashCode(string obj)
    {
        _asked.Add(obj);
        return StringComparer.Ordinal.GetHashCode(obj);
    }
}
