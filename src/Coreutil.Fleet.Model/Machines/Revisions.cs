namespace Coreutil.Fleet.Machines;

/// <summary>The <see cref="MachineState.Revision"/> of each release.</summary>
public static class Revisions
{
    /// <summary>Upstream fleet and coreutil 0.1.0 count as this too.</summary>
    public const int Release02 = 1;

    public const int Release03 = 4;

    public const int Release04 = 5;

    public const int Release05 = 6;

    public const int Release06 = 7;

    /// <summary>Names the first release with this revision or a later one, because users know only releases.</summary>
    public static string Describe(int revision) => revision switch
    {
        <= Release02 => "fleet 1.0 or a coreutil before 0.3.0",
        <= Release03 => "coreutil 0.3.0",
        Release04 => "coreutil 0.4.0",
        Release05 => "coreutil 0.5.0",
        Release06 => "coreutil 0.6.0",
        _ => $"revision {revision}",
    };
}
