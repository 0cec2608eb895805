using System.Collections.Immutable;
using Coreutil.Core.Terminals;

namespace Coreutil.Core.CommandLine;

/// <summary>Everything that an applet may use of its process. Tests pass buffers and an artificial environment.</summary>
public sealed record AppletContext
{
    public required TextWriter Out { get; init; }

    public required TextWriter Error { get; init; }

    public required TextReader In { get; init; }

    /// <summary>The name by which the program was called, for example <c>etcdctl</c>, <c>/opt/bin/confd</c> or <c>coreutil</c>.</summary>
    public required string InvokedAs { get; init; }

    /// <summary>The path of the running binary, for applets that start another applet.</summary>
    public required string ExecutablePath { get; init; }

    public required ImmutableDictionary<string, string> Environment { get; init; }

    /// <summary>The terminal of <see cref="Out"/>. Null for a pipe or a file, which gets the upstream form of the output.</summary>
    public Terminal? OutTerminal { get; init; }

    /// <summary>The terminal of <see cref="Error"/>. Null for a pipe or a file.</summary>
    public Terminal? ErrorTerminal { get; init; }

    /// <summary>Shows long operations. Null unless <see cref="Error"/> is a terminal that can redraw a line.</summary>
    public ProgressLine? Progress { get; init; }

    /// <summary>True if <see cref="In"/> is a terminal. A program that is started on another machine may then get a terminal too.</summary>
    public bool IsInputTerminal { get; init; }

    /// <summary>Standard input and output as bytes, for applets that pass data through. Do not use it together with <see cref="In"/>.</summary>
    public Func<(Stream Input, Stream Output)> OpenBytes { get; init; } = () => (Stream.Null, Stream.Null);

    /// <inheritdoc cref="StandardStreams.OpenCheckedOutput"/>
    public Func<Stream> OpenCheckedOutput { get; init; } = () => Stream.Null;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>The value of a variable. Null if it is absent or empty, as in the upstream programs.</summary>
    public string? Variable(string name) =>
        Environment.TryGetValue(name, out string? value) && value.Length > 0 ? value : null;
}
