#pragma once

// A report before it is written down: sections of sentences, tables and figures. HTML, Markdown and
// CSV are made of the same.

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "analysis/show/report/derived.h"
#include "analysis/show/report/maps.h"
#include "analysis/show/report/work_verdict.h"

namespace parajoule::report {

/// A column may have a spread (half of a 95 % interval) beside its values.
struct Column {
  std::string heading;
  std::string csv;  ///< its name in the CSV, with the unit; empty: it is on the page alone
  bool spread = false;
  bool once = false;   ///< a person reads it below the table where all rows have the same
  bool aside = false;  ///< in the CSV alone: a person knows it from other columns
};

struct Bar {
  double length;  ///< from 0 to 1
  std::string colour;
};

struct Cell {
  std::string text = {};
  std::string spread = {};
  std::string link = {};               ///< an anchor of the page, without #
  std::string anchor = {};             ///< what such a link leads to
  std::optional<Derived> number = {};  ///< that `text` and `spread` were made of
  std::optional<Bar> bar = {};
};

struct Table {
  std::string id;  ///< the name of its CSV and its anchor
  std::string title;
  std::vector<Column> columns;
  std::vector<std::vector<Cell>> rows = {};
  std::vector<std::string> notes = {};
  bool aside = false;  ///< in its CSV and report.json alone, not on the page
};

struct Mark {
  double x;
  double y;
  double half_width = 0;  ///< of y
};

struct Curve {
  std::string name;
  std::vector<Mark> marks;
  bool line = false;   ///< a line without marks, else marks with error bars
  bool solid = false;  ///< a line through what was seen; others, of models, are dashed
  bool dots = false;   ///< a solid line shows its marks too
  std::optional<std::size_t> colour = {};  ///< its number; none: by its place in the figure
  bool is_faint = false;                   ///< It is light grey, as a background to the others.
};

/// A part of the x axis that is shaded.
struct Stretch {
  double from;
  double to;
  std::string name;
};

/// A figure that its section has drawn itself. It stretches to any width, and its text keeps its
/// size.
struct Drawing {
  std::string elements = {};  ///< SVG, with x in percent; labels lie up to 60 pixels left of 0
  double height = 0;
  std::vector<std::pair<std::string, std::string>> key = {};  ///< names with their colours
};

struct Figure {
  std::string id;
  std::string title;
  std::string x;
  std::string y;
  bool log_x = false;
  bool log_y = false;
  std::vector<Curve> curves = {};
  std::vector<Stretch> stretches = {};
  std::optional<Maps> maps = {};  ///< in place of curves
  std::string note = {};
  std::string svg = {};                 ///< filled when it has been drawn
  bool aside = false;                   ///< in its files and report.json alone, not on the page
  std::optional<Drawing> drawing = {};  ///< It is shown in place of the curves.
};

struct Paragraph {
  std::string text;
};

struct Section {
  std::string id;
  std::string title;  ///< the question it answers
  std::vector<std::variant<Paragraph, Table, Figure>> parts = {};
  bool aside = false;  ///< in the files for programs alone

  void say(std::string text) { parts.emplace_back(Paragraph{std::move(text)}); }
  /// Whether a person finds anything in it.
  bool says_something() const;
};

/// The first screen of a page about one job, or about two versions of it.
struct Overview {
  struct Fact {
    std::string name, value;
    std::vector<std::string> notes = {};
  };
  struct Finding {
    std::string title, saving, evidence, remedy;  ///< All but the title may be empty.
    std::string text() const;
  };
  struct Job {
    std::string name, remark;
    std::vector<Fact> facts;
    std::vector<Finding> findings;
    std::string without_findings;  ///< what to say if there are none
  };
  std::vector<Job> jobs;
  Table energy;
  bool follows_answer;  ///< The answer says more than the facts, so it comes first.
};

struct Page {
  std::string title;
  std::vector<std::string> answer = {};         ///< to what somebody would ask first of these runs
  std::vector<std::string> supported = {};      ///< what else the runs support, a sentence each
  std::vector<std::string> not_supported = {};  ///< what they do not
  std::vector<Section> sections = {};
  int refresh_seconds = 0;  ///< after which a browser loads it again; 0: never
  std::optional<Overview> overview = {};
  std::optional<WorkVerdict> verdict = {};  ///< if the answer is one
};

/// One page for a person, in units that fit its numbers, and for programs, in units that never
/// change.
struct Pages {
  Page shown;
  Page kept;
};

/// For a person: in each column equal decimals, as many as its intervals deserve; columns without
/// anything are left out, and what all rows have in common is said once.
void tidy(Table& table);

/// Marks a number as rough in place of an interval that reaches below zero, in a table of positive
/// numbers.
void mark_vague_intervals(Table& table);

/// Leaves out the columns, and the rows, in which there is nothing but zeros, and names them below.
void leave_out_zeros(Table& table);

/// A table of one row as one of two columns, which a phone has room for.
void stand_up(Table& table);

/// A dash where there is nothing.
Cell cell_of(const std::optional<Derived>& number);
/// The same with all digits that the rounding of the input allows, whatever the repeats scatter.
Cell fine_cell_of(const std::optional<Derived>& number);
Cell cell_of(double value, double half_unit = 0);
Cell cell_of(const std::optional<double>& count);
Cell word_cell(const std::string& text);

/// The number of repeats, with a dagger if it is one.
Cell repeats_cell(const Point& point);

/// The anchor of the list of what stands behind a point.
std::string anchor_of(const Point& point);

/// "256 × 32" of devices and local batch.
std::string name_of(const Point& point);

/// A count with spaces between thousands.
std::string count_text(double count);

}  // namespace parajoule::report
