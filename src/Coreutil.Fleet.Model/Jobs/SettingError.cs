namespace Coreutil.Fleet.Jobs;

/// <summary>Why fleet refuses a unit.</summary>
/// <param name="Setting">The setting of [X-Fleet] at whose line it is reported. Null: the line is in [Container].</param>
internal sealed record SettingError(string? Setting, string Message);
