namespace Coreutil.Fleet.Messages;

/// <summary>The words for an application that is closed for maintenance.</summary>
public static class MaintenanceText
{
    /// <summary>Returns the command that opens the application, in quotes.</summary>
    public static string HintToOpen(string app) => Hint.ForApp(app, "maintenance", "off");

    /// <summary>Continues a sentence that begins with a timer.</summary>
    public static string DescribePause(string app) => $"pauses for maintenance, until {HintToOpen(app)}";
}
