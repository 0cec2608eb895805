namespace Coreutil.Units.Files;

/// <summary>Drop-ins that have a meaning by their name alone.</summary>
public static class DropInNames
{
    /// <summary>Lets unitd run a daemon that the host would run otherwise.</summary>
    public const string OwnDaemon = "unitd.conf";
}
