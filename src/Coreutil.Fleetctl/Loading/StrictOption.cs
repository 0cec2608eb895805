using System.CommandLine;

namespace Coreutil.Fleetctl.Loading;

/// <summary>The option of <c>deploy</c> and <c>unitctl verify</c> that turns each warning about a line into a failure.</summary>
public sealed class StrictOption : Option<bool>
{
    public StrictOption()
        : base("--strict") => Description = "Fail if a line of the files has no effect";
}
