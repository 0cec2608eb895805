using System.CommandLine;

namespace Coreutil.Fleetctl.Loading;

/// <summary>The option of <c>deploy</c> and <c>unitctl verify</c> that also refuses the lines which are only a note without it.</summary>
public sealed class StrictOption : Option<bool>
{
    public StrictOption()
        : base("--strict") => Description = "Also refuse unknown settings, and harmless lines without effect";
}
