namespace Coreutil.Fleet.Jobs;

/// <summary>
/// A volume or directory that a unit has on a machine, as the record of data says. The engine puts it into that machine's assignment, to
/// ask for one of two things. The machine names it again in its answer.
/// <para>
/// For a strict unit, which must never start without its data, the machine watches the copy, and reports if it
/// vanishes. For any other unit the copy is new on record, and the machine reports whether it had files there before the first start.
/// </para>
/// </summary>
/// <param name="Data">The <see cref="DataPlace.Key"/>.</param>
/// <param name="Stamp">Changes when the copy is recorded anew, or chosen by a user. An answer counts only for the same stamp.</param>
/// <param name="IsFirst">Asks for the look before the first start, and not for the watch. Its name is part of the stored JSON.</param>
public sealed record RecordedCopy(string Unit, string Data, long Stamp, bool IsFirst = false);
