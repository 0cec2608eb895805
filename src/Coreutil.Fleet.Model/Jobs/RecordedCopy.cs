namespace Coreutil.Fleet.Jobs;

/// <summary>A volume or directory that a unit has on a machine, as the record of data says.</summary>
/// <param name="Data">The <see cref="DataPlace.Key"/>.</param>
/// <param name="Stamp">Changes when the copy is recorded anew, or chosen by a user.</param>
/// <param name="IsFirst">True: the machine looks whether it has files there before the first start. False: the unit is strict.</param>
public sealed record RecordedCopy(string Unit, string Data, long Stamp, bool IsFirst = false);
