namespace Coreutil.Confd.Templates;

/// <summary>The version of Go whose template language applies.</summary>
internal enum GoVersion
{
    /// <summary>Go 1.19.</summary>
    OfUpstream,

    /// <summary>Go 1.23, which also has <c>range</c> over a number and <c>else with</c>.</summary>
    OfFork,
}
