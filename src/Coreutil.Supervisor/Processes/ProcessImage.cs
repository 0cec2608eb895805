namespace Coreutil.Supervisor.Processes;

/// <summary>The addresses of a program in its process: fields 26, 50 and 51 of /proc/PID/stat. Each exec chooses new ones.</summary>
internal readonly record struct ProcessImage(string CodeStart, string EnvironmentStart, string EnvironmentEnd)
{
    /// <summary>An exec sets the start of the code after it has laid out the environment.</summary>
    public bool IsLoaded => CodeStart != "0";
}
