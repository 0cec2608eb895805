using System.Collections.Immutable;
using Coreutil.Core.Terminals;

namespace Coreutil.Fleet.Inspection;

/// <summary>A command to run in a unit.</summary>
/// <param name="Command">The program and its arguments. No shell reads them.</param>
/// <param name="Terminal">The size of the command's terminal. Null: it gets pipes.</param>
/// <param name="Term">The value of TERM for that terminal.</param>
public sealed record ExecRequest(ImmutableArray<string> Command, WindowSize? Terminal = null, string? Term = null);
